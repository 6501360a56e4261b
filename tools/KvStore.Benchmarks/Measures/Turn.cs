namespace KvStore.Benchmarks;

/// <summary>One side's part of a round of one row.</summary>
internal sealed record Turn(Side Side, int Round)
{
    /// <summary>A side has carried a fixed rate if it has answered this share of it.</summary>
    private const double CarriedShareMin = 0.95;

    /// <summary>Null for the full rate.</summary>
    public double? Rate { get; init; }

    /// <summary>Null if the turn broke off.</summary>
    public Measurement? Result { get; init; }

    /// <summary>Why the turn broke off, or null.</summary>
    public string? Failure { get; init; }

    /// <summary>Why the side has lost this round, or null. A lost round may still have a figure.</summary>
    public string? Loss =>
        Result switch
        {
            null => Failure,
            { Failures: > 0 and var count } => FormattableString.Invariant($"{count:N0} of its operations failed"),
            { Figure: var answered } when answered < Rate * CarriedShareMin => "it fell behind the fixed rate",
            _ => null,
        };
}
