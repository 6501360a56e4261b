namespace KvStore.Benchmarks;

/// <summary>
/// Finds the most nodes that pass every one of their trials. With one trial for each size, it raises or lowers the size
/// until one passes and one fails, and then halves the gap between the two. Only then it repeats the largest size that
/// has passed. A size is out at its first failure, and the search goes on below it.
/// </summary>
/// <param name="first">The first size to try.</param>
/// <param name="least">The smallest size to try.</param>
/// <param name="most">The largest size to try.</param>
/// <param name="steps">How often to halve the gap.</param>
/// <param name="factor">The ratio of two sizes while there is no gap; above 1.</param>
internal sealed class NodeSearch(int first, int least, int most, int steps, double factor)
{
    public const int PassesNeeded = 3;

    /// <summary>The size of each trial that has passed, unless that size has also failed.</summary>
    private readonly List<int> _passes = [];
    private int _stepsTaken;

    /// <summary>Null if no size has passed often enough.</summary>
    public int? LargestPassed => _passes.Count(nodes => nodes == Candidate) >= PassesNeeded ? Candidate : null;

    /// <summary>Null if no size has failed.</summary>
    public int? SmallestFailed { get; private set; }

    /// <summary>The size to try now, or null at the end.</summary>
    public int? Next => Untried ?? (LargestPassed is null ? Candidate : null);

    private int? Candidate => _passes.Count > 0 ? _passes.Max() : null;

    private int? Untried =>
        (Candidate, SmallestFailed) switch
        {
            (null, null) => first,
            ({ } passed, null) => passed < most ? Math.Min((int)Math.Ceiling(passed * factor), most) : null,
            (null, { } failed) => failed > least ? Math.Max((int)(failed / factor), least) : null,
            ({ } passed, { } failed) => _stepsTaken < steps && failed - passed > 1 ? (passed + failed) / 2 : null,
        };

    /// <summary>Notes the result of <see cref="Next"/>.</summary>
    public void Note(bool passed)
    {
        var nodes = Next ?? throw new InvalidOperationException("the search has ended");
        if (Candidate < nodes && nodes < SmallestFailed)
            _stepsTaken++;
        if (passed)
        {
            _passes.Add(nodes);
            return;
        }

        SmallestFailed = nodes;
        _passes.RemoveAll(size => size == nodes);
    }
}
