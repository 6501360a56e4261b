namespace KvStore.Simulation;

/// <summary>How a story's cluster came to be, and what happens to it.</summary>
/// <param name="HasGrown">True if m1 began alone, as with kubeadm. Otherwise the members were founded together.</param>
/// <param name="Steps">The actions, in order.</param>
public sealed record StoryPlot(bool HasGrown, IReadOnlyList<StoryStep> Steps)
{
    private const string Grown = "grow from m1";
    private const string Founded = "found together";

    /// <summary>Reads what <see cref="ToString"/> prints. Returns null for any other text.</summary>
    public static StoryPlot? TryParse(string text)
    {
        var parts = text.Split(';', StringSplitOptions.TrimEntries);
        var steps = parts.SelectMany(part => StoryStep.All.Where(step => step.ToString() == part)).ToList();
        var isKnown = parts[0] is Grown or Founded && steps.Count == parts.Length - 1;
        return isKnown ? new StoryPlot(parts[0] == Grown, steps) : null;
    }

    /// <summary>
    /// True if another step gives the same story with other names. Members that were founded together are alike until a
    /// step names them, so the search takes them in the order of their numbers.
    /// </summary>
    public bool IsOnlyRenamed(StoryStep next)
    {
        var named = Steps.Select(static step => step.Machine).DefaultIfEmpty().Max();
        return !HasGrown && next.Machine > named + 1;
    }

    public StoryPlot Then(StoryStep step) => this with { Steps = [.. Steps, step] };

    public override string ToString() =>
        string.Join("; ", Steps.Select(static step => step.ToString()).Prepend(HasGrown ? Grown : Founded));
}
