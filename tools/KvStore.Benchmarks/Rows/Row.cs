namespace KvStore.Benchmarks;

/// <summary>One line of the comparison.</summary>
internal sealed record Row(string Name, Unit Unit, Func<RowRun, Task<Measurement>> RunAsync)
{
    /// <summary>Empty for a row that is shown for what it says, without a goal.</summary>
    public IReadOnlyList<Target> Targets { get; init; } = [];

    /// <summary>
    /// True if a server without RangeStream gets no figure. Only for rows of <see cref="ClusterLifetime.Round"/>.
    /// </summary>
    public bool NeedsRangeStream { get; init; }

    /// <summary>A note that explains the figure.</summary>
    public string Note { get; init; } = "";
}
