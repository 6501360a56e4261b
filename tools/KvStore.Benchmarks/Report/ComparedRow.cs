namespace KvStore.Benchmarks;

/// <summary>All turns of one row.</summary>
internal sealed record ComparedRow(RowGroup Group, Row Row)
{
    /// <summary>The turns at the full rate.</summary>
    public List<Turn> Turns { get; } = [];

    /// <summary>The turns at <see cref="FixedRate"/>.</summary>
    public List<Turn> FixedTurns { get; } = [];

    public IEnumerable<Turn> Lost => Turns.Concat(FixedTurns).Where(static turn => turn.Loss is not null);

    /// <summary>Half of the slower side's median rate; null if a side has no rate.</summary>
    public double? FixedRate
    {
        get
        {
            var rates = new PairedFigures(Turns, static result => result.Figure);
            return rates is { Other: > 0 and { } other, Ours: > 0 and { } ours }
                ? Math.Ceiling(Math.Min(other, ours) / 2)
                : null;
        }
    }
}
