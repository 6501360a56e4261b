namespace KvStore.Benchmarks;

/// <summary>Rows that share a kind of cluster.</summary>
/// <param name="Title">The heading in the report.</param>
/// <param name="Members">Of each side's cluster.</param>
/// <param name="Lifetime">Of each side's cluster.</param>
/// <param name="Rows">In the order they are run.</param>
internal sealed record RowGroup(string Title, int Members, ClusterLifetime Lifetime, IReadOnlyList<Row> Rows)
{
    /// <summary>What the report says above the table: how the rows are measured.</summary>
    public string Method { get; init; } = "";

    /// <summary>Whether clients and members use mutual TLS.</summary>
    public bool UsesTls { get; init; }

    /// <summary>Writes what new servers hold before any row.</summary>
    public Func<MeasuredCluster, Task> PrepareAsync { get; init; } = _ => Task.CompletedTask;

    /// <summary>The volume of each member, unless the command line gives one; null for the machine's disk.</summary>
    public VolumeModel? Volume { get; init; }

    /// <summary>True if the stores stay in the page cache, whatever the machine evicts.</summary>
    public bool PinsFiles { get; init; }

    /// <summary>True if each row is repeated at <see cref="ComparedRow.FixedRate"/>, for its latency.</summary>
    public bool HasFixedRates { get; init; }

    /// <summary>True if a round takes too long to be repeated.</summary>
    public bool HasOneRound { get; init; }
}
