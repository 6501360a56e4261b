using System.Text.RegularExpressions;

namespace KvStore.Architecture.Tests;

/// <summary>
/// A test that returns early counts as passed. If it cannot run on a machine, it must say so with
/// <c>Assert.SkipUnless</c>.
/// </summary>
public sealed partial class EarlyReturnTests
{
    /// <summary>
    /// The only file whose tests may return early. NewProjectTests runs these scenarios in full. PageProgramTests runs
    /// only their first halves, because it may not kill its member.
    /// </summary>
    private const string Explained = "PageScenarios.cs";

    [Fact]
    public void Tests_DoNotReturnEarly()
    {
        var found =
            from file in Checkout.Sources("tests", "tools")
            where Path.GetFileName(file) != Explained
            from test in Returning(File.ReadAllText(file))
            select $"{Path.GetFileName(file)}: {test}";
        found.Should().BeEmpty();
    }

    [Fact]
    public void Return_IsFoundInTestsOnly()
    {
        const string Body = "\n    {\n        if (a)\n            return" + ";\n    }\n\n";
        Returning(
                $"\n    [Fact]\n    public void Short() => Run();\n\n    private void Other(){Body}    [Theory]\n    public async Task Early(){Body}"
            )
            .Should()
            .Equal("Early");
    }

    [Fact]
    public void Return_IsFoundAfterAWrappedListOfAttributes_AndAfterADirective() =>
        Returning(
                "\n    [\n        Theory,\n        Data\n    ]\n    public void Early()\n    {\n#if A\n        return"
                    + ";\n"
            )
            .Should()
            .Equal("Early");

    private static IEnumerable<string> Returning(string source) =>
        TestPattern()
            .Matches(source)
            .Where(static test => ReturnPattern().IsMatch(test.Value))
            .Select(static test => test.Groups["name"].Value);

    // Matches a whole test method. The match ends before the next line at member indentation, unless that line closes
    // the parameters or opens the body.
    [GeneratedRegex(
        @"^    \[\s*(?:Fact|Theory)\b(?s:.*?)^    public [\w ]+ (?<name>\w+)\(.*\n(?:(?:    [{)].*|     .*|#.*)?\n)*",
        RegexOptions.Multiline
    )]
    private static partial Regex TestPattern();

    [GeneratedRegex(@"\breturn;")]
    private static partial Regex ReturnPattern();
}
