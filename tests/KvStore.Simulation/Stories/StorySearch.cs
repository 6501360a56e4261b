namespace KvStore.Simulation;

/// <summary>
/// Plays all stories up to a number of steps, the shorter ones first, on all processors. It ends with the first length
/// at which stories fail.
/// </summary>
public sealed class StorySearch(ulong seed)
{
    public long Stories { get; private set; }

    /// <summary>The shortest stories that have failed.</summary>
    public List<StoryResult> Failures { get; } = [];

    /// <summary>How often each rare case occurred.</summary>
    public SortedDictionary<string, long> Reached { get; } = new(StringComparer.Ordinal);

    public void Run(int depth, TextWriter progress)
    {
        List<StoryPlot> plots = [new(HasGrown: false, []), new(HasGrown: true, [])];
        for (var steps = 0; steps <= depth && Failures.Count == 0; steps++)
        {
            progress.WriteLine($"playing {plots.Count} stories of {steps} steps");
            var longer = new List<StoryPlot>();
            foreach (var result in plots.AsParallel().AsOrdered().Select(plot => Story.Play(plot, seed)))
            {
                Count(result);
                if (result.Failure is not null)
                    progress.WriteLine($"fails: {result.Plot}");
                var next = result.Next.Where(step => !result.Plot.IsOnlyRenamed(step));
                if (steps < depth)
                    longer.AddRange(next.Select(result.Plot.Then));
            }

            plots = longer;
        }
    }

    private void Count(StoryResult result)
    {
        Stories++;
        if (result.Failure is not null)
            Failures.Add(result);
        foreach (var (path, count) in result.Reached)
            Reached[path] = Reached.GetValueOrDefault(path) + count;
    }
}
