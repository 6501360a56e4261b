using System.Text.RegularExpressions;

namespace KvStore.Architecture.Tests;

/// <summary>
/// Every test is run by one of <c>./build.sh test</c>, <c>test-e2e</c> and <c>soak</c>, and <c>soak</c> sets every
/// environment variable that makes a test long.
/// </summary>
public sealed partial class TierTests
{
    /// <summary>
    /// The environment variables that do not set the size of a run. They name programs, files or flags, select faults,
    /// or rewrite expected results.
    /// </summary>
    private static readonly string[] _notSizes =
    [
        "KVSTORE_REWRITE",
        "KVSTORE_EXPECTED_SKIPS",
        "KVSTORE_TWIN",
        "KVSTORE_SUITES",
        "KVSTORE_STORE_PARTS",
        "KVSTORE_FAULT_SERVER",
        "KVSTORE_FAULT_FLAGS",
        "KVSTORE_FAULT_KINDS",
        "KVSTORE_LOAD_SERVER",
        "KVSTORE_LOAD_BASELINE",
        "KVSTORE_HANGING_DISK",
        "KVSTORE_KUBERNETES_SOURCES",
    ];

    private static readonly string _soak = File.ReadAllText(Path.Combine(Checkout.Root, "eng/soak.sh"));
    private static readonly string[] _sources = [.. Checkout.Sources("tests", "tools").Select(File.ReadAllText)];

    [Fact]
    public void Variables_ThatMakeATestLong_AreSetBySoak()
    {
        var read = _sources
            .SelectMany(static text => Variable().Matches(text))
            .Select(static match => match.Groups[1].Value)
            .Distinct();
        read.Where(static name =>
                !name.EndsWith("_DIR", StringComparison.Ordinal)
                && !_soak.Contains(name + "=", StringComparison.Ordinal)
            )
            .Should()
            .BeSubsetOf(_notSizes);
    }

    [Fact]
    public void Classes_HaveOneKnownTier_AndSoakRunsItsOwn()
    {
        var classes = (
            from text in _sources
            from match in ClassWithAttributes().Matches(text)
            let attributes = match.Groups["attributes"].Value
            where !attributes.Contains("CollectionDefinition", StringComparison.Ordinal)
            select (
                Name: match.Groups["name"].Value,
                Tier: string.Join('+', Tier().Matches(attributes).Select(static tier => tier.Groups[1].Value)),
                IsQuiet: attributes.Contains("WholeMachine", StringComparison.Ordinal)
                    || attributes.Contains("quiet", StringComparison.Ordinal)
            )
        ).ToList();

        classes
            .Select(static one => one.Tier)
            .Distinct()
            .Should()
            .BeSubsetOf(["", "e2e", "soak"])
            .And.Contain(["e2e", "soak"]);
        classes
            .Where(static one => one.IsQuiet && one.Tier == "")
            .Should()
            .BeEmpty("the first tier runs no test alone");
        classes.Where(static one => one.Tier == "soak" && !Regex.IsMatch(_soak, $@"\b{one.Name}\b")).Should().BeEmpty();
    }

    /// <summary>
    /// <c>./build.sh test</c> skips every project that has a Tier.cs. So that file must mark the project's tests as
    /// end-to-end, or they would never run.
    /// </summary>
    [Fact]
    public void TierFiles_PutTheirProjectsIntoE2e() =>
        Checkout
            .Sources("tests")
            .Where(static file => Path.GetFileName(file) == "Tier.cs")
            .Select(File.ReadAllText)
            .Should()
            .NotBeEmpty()
            .And.AllSatisfy(static text => text.Should().Contain("[assembly: Trait(\"Tier\", \"e2e\")]"));

    [Fact]
    public void Classes_ThatSoakNames_Exist() =>
        TestClass()
            .Matches(_soak)
            .Select(static match => match.Value)
            .Where(static name =>
                !Array.Exists(_sources, text => text.Contains("class " + name, StringComparison.Ordinal))
            )
            .Should()
            .BeEmpty();

    [GeneratedRegex("\"(KVSTORE_[A-Z_]+)\"")]
    private static partial Regex Variable();

    // Matches a public class with its attributes. An attribute may span several indented lines, followed by a line with
    // the closing bracket.
    [GeneratedRegex(
        @"(?<attributes>(^\[.*\n(    .*\n)*(\)?\]\n)?)+)public [a-z ]*class (?<name>\w+)",
        RegexOptions.Multiline
    )]
    private static partial Regex ClassWithAttributes();

    [GeneratedRegex("Trait\\(\"Tier\", \"(\\w*)\"")]
    private static partial Regex Tier();

    [GeneratedRegex(@"\b[A-Z]\w+Tests\b")]
    private static partial Regex TestClass();
}
