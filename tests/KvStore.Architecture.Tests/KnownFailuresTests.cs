using System.Text.RegularExpressions;

namespace KvStore.Architecture.Tests;

/// <summary>
/// Each row of testing/failures.md must name existing tests, so that no known failure loses its coverage when tests
/// change.
/// </summary>
public sealed partial class KnownFailuresTests
{
    private static readonly TestIndex _tests = new();

    [Fact]
    public void EveryRow_NamesOnlyTestsThatExist()
    {
        var rows = File.ReadLines(Path.Combine(Checkout.Root, "docs/internals/testing/failures.md"))
            .Where(static line => line.StartsWith('|') && !HeadPattern().IsMatch(line))
            .ToList();
        rows.Count.Should().BeGreaterThan(100);
        rows.SelectMany(Faults).Should().BeEmpty();
    }

    [Theory]
    [InlineData("`KnownFailuresTests.EveryRow_NamesOnlyTestsThatExist`, `r13_transfer`", 0)]
    [InlineData("`KnownFailuresTests`", 1)]
    [InlineData("`KnownFailuresTests.EveryRow_…`", 1)]
    [InlineData("`KnownFailuresTests.Faults`", 1)]
    [InlineData("`r13_transfer`, `r99_missing`", 1)]
    [InlineData("The code cannot do otherwise.", 1)]
    [InlineData("", 1)]
    public void Row_WithAnythingButTests_IsFound(string tests, int faults) =>
        Faults($"| D1 | A promise. | {tests} |").Should().HaveCount(faults);

    private static IEnumerable<string> Faults(string row)
    {
        var cells = row.Split('|', StringSplitOptions.TrimEntries);
        return cells[^2]
            .Split(", ")
            .Where(static name => !IsTest(name.Trim('`')))
            .Select(name => $"{cells[1]}: \"{name}\" is not a test");
    }

    private static bool IsTest(string name) =>
        _tests.Contains(name)
        || File.Exists(Path.Combine(Checkout.Root, "tests/KvStore.Raft.Tests/testdata", name + ".txt"));

    [GeneratedRegex(@"^\|-|\| Tests \|$")]
    private static partial Regex HeadPattern();
}
