namespace KvStore.Benchmarks;

/// <summary>
/// Finds the most nodes that pass: doubles or halves the size until one passes and one fails, and then halves the gap
/// between the two.
/// </summary>
/// <param name="first">The first size to try.</param>
/// <param name="least">The smallest size to try.</param>
/// <param name="most">The largest size to try.</param>
/// <param name="steps">How often to halve the gap.</param>
internal sealed class NodeSearch(int first, int least, int most, int steps)
{
    private int _stepsTaken;

    /// <summary>Null if no size has passed.</summary>
    public int? LargestPassed { get; private set; }

    /// <summary>Null if no size has failed.</summary>
    public int? SmallestFailed { get; private set; }

    /// <summary>The size to try now, or null at the end.</summary>
    public int? Next =>
        (LargestPassed, SmallestFailed) switch
        {
            (null, null) => first,
            ({ } passed, null) => passed < most ? Math.Min(2 * passed, most) : null,
            (null, { } failed) => failed > least ? Math.Max(failed / 2, least) : null,
            ({ } passed, { } failed) => _stepsTaken < steps && failed - passed > 1 ? (passed + failed) / 2 : null,
        };

    /// <summary>Notes the result of <see cref="Next"/>.</summary>
    public void Note(bool passed)
    {
        var nodes = Next ?? throw new InvalidOperationException("the search has ended");
        if (LargestPassed is not null && SmallestFailed is not null)
            _stepsTaken++;
        if (passed)
            LargestPassed = nodes;
        else
            SmallestFailed = nodes;
    }
}
