namespace KvStore.Simulation;

/// <summary>
/// The combined coverage of many seeds, and whether it is enough (C18). Without this check, seeds that never break a
/// disk or answer a call would pass.
/// </summary>
/// <param name="minimums">For each counted case, the minimum number of occurrences in a hundred seeds.</param>
/// <param name="answeredPerSeed">The minimum average number of answered calls in a seed.</param>
public sealed class SeedReport(IReadOnlyDictionary<string, int> minimums, int answeredPerSeed)
{
    /// <summary>Coverage is not checked for fewer seeds, because their counts vary too much.</summary>
    private const int SeedsMin = 100;

    private readonly SortedDictionary<string, long> _reached = new(StringComparer.Ordinal);

    public long Seeds { get; private set; }

    public long Failures { get; private set; }

    public long Committed { get; private set; }

    public long Answered { get; private set; }

    public IReadOnlyDictionary<string, long> Reached => _reached;

    /// <summary>One line for each minimum that was missed. Empty if too few seeds ran.</summary>
    public IReadOnlyList<string> Shortfalls
    {
        get
        {
            var lines = new List<string>();
            if (Seeds < SeedsMin)
                return lines;
            if (Answered < answeredPerSeed * Seeds)
                lines.Add(
                    $"{Answered} calls answered in {Seeds} seeds: at least {answeredPerSeed} a seed are expected"
                );
            foreach (var (path, minimum) in minimums.OrderBy(static one => one.Key, StringComparer.Ordinal))
            {
                var times = _reached.GetValueOrDefault(path);
                if (times * 100 < minimum * Seeds)
                    lines.Add($"{times} times in {Seeds} seeds: {path}; at least {minimum} in a hundred are expected");
            }

            return lines;
        }
    }

    public void Add(RunResult result)
    {
        Seeds++;
        Committed += result.Committed;
        Answered += result.Answered;
        if (result.Failure is not null)
            Failures++;
        foreach (var (path, count) in result.Reached)
            _reached[path] = _reached.GetValueOrDefault(path) + count;
    }
}
