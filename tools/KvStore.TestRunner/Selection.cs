namespace KvStore.TestRunner;

/// <summary>
/// Which tests of a project run, and how long they may take. A class names its tier with <c>[Trait("Tier", "e2e")]</c>
/// or <c>"soak"</c>. All other classes are in the tier <c>test</c>, so no test is in none.
/// </summary>
/// <param name="Filter">The words for xunit, without any <c>-trait</c>.</param>
/// <param name="TestLimit">A test that takes longer hangs, on a busy machine too, and ends its project.</param>
/// <param name="RunLimit">For all projects together.</param>
/// <param name="ShowsOutput">What a test writes, such as its seed and its figures, is printed at once.</param>
internal sealed record Selection(string[] Filter, TimeSpan TestLimit, TimeSpan RunLimit, bool ShowsOutput)
{
    /// <summary>The longest tier takes a third of the run's limit on two cores.</summary>
    private static Selection All { get; } =
        new([], TimeSpan.FromMinutes(6), TimeSpan.FromMinutes(60), ShowsOutput: false);

    public static Selection Test { get; } = All with { Filter = ["-trait-", "Tier=e2e", "-trait-", "Tier=soak"] };

    public static Selection EndToEnd { get; } = All with { Filter = ["-trait-", "Tier=soak"], Trait = "Tier=e2e" };

    /// <summary>
    /// What the tests must have. Tests for a quiet machine need not be asked: none of them is in the tier <c>test</c>.
    /// </summary>
    private string? Trait { get; init; }

    /// <summary>A run of eng/soak.sh: classes of any tier, which a variable makes long.</summary>
    public static Selection Soak(IEnumerable<string> classes) =>
        new(
            [.. classes.SelectMany(static name => new[] { "-class", "*." + name })],
            TimeSpan.FromHours(2),
            TimeSpan.FromHours(4),
            ShowsOutput: true
        );

    /// <summary>xunit runs a test that has any one of several <c>-trait</c>, so there is at most one.</summary>
    public string[] Words(bool isQuiet) =>
        isQuiet ? [.. Filter, "-trait", "Machine=quiet"]
        : Trait is null ? [.. Filter, "-trait-", "Machine=quiet"]
        : [.. Filter, "-trait-", "Machine=quiet", "-trait", Trait];
}
