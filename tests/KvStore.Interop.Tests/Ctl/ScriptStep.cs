namespace KvStore.Interop.Tests;

/// <summary>
/// One run of a script's command line in one output format, with its exit code, standard output and standard error.
/// </summary>
internal sealed record ScriptStep(string Title, string Result, bool NeedsNoServer, bool IsByKvctl)
{
    /// <summary>Whether this run skipped the step, because another run covers it.</summary>
    public bool IsLeftOut { get; init; }

    /// <summary>Whether the command succeeded, or ran until the test sent SIGTERM, as a watch does.</summary>
    public bool IsDone =>
        Result.StartsWith("exit 0\n", StringComparison.Ordinal)
        || Result.StartsWith("exit 143\n", StringComparison.Ordinal);

    /// <summary>Whether the output has one part per member, in an order that differs between clusters.</summary>
    public bool IsInAnyOrder =>
        Title.StartsWith("member ", StringComparison.Ordinal)
        || Title.StartsWith("endpoint health", StringComparison.Ordinal)
        || Title.Contains("--cluster", StringComparison.Ordinal);

    /// <summary>Lists the steps whose output differs between two runs, unless a known difference explains it.</summary>
    public static IEnumerable<string> Differences(
        IReadOnlyList<ScriptStep> theirs,
        IReadOnlyList<ScriptStep> ours,
        IReadOnlyList<KnownDifference> known,
        string who,
        bool isOurServer
    )
    {
        ours.Select(step => step.Title).Should().Equal(theirs.Select(step => step.Title));
        foreach (var (their, our) in theirs.Zip(ours).Where(static pair => !pair.Second.IsLeftOut))
        {
            var expected = known.Aggregate(their.Result, (text, difference) =>
                difference.Apply(their, text, our.IsByKvctl, isOurServer)
            );
            if (
                expected != our.Result
                && !(their.IsInAnyOrder && ScriptCluster.Ordered(expected) == ScriptCluster.Ordered(our.Result))
            )
                yield return $"### {who}: {their.Title}\n{FirstDifference(expected, our.Result)}\n--- expected\n{expected}\n--- printed\n{our.Result}";
        }
    }

    /// <summary>Returns the first pair of lines that differ, to put at the top of a long report.</summary>
    private static string FirstDifference(string expected, string printed)
    {
        var wanted = expected.Split('\n');
        var got = printed.Split('\n');
        var line = wanted.Zip(got).TakeWhile(pair => pair.First == pair.Second).Count();
        return $"< {wanted.ElementAtOrDefault(line)}\n> {got.ElementAtOrDefault(line)}";
    }
}
