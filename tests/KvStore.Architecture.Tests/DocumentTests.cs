using System.Text.RegularExpressions;

namespace KvStore.Architecture.Tests;

/// <summary>Checks that the documents can be found, and refer only to things that exist.</summary>
public sealed partial class DocumentTests
{
    [Fact]
    public void EveryPage_IsLinkedFromAnother()
    {
        var linked =
            from document in Documents()
            from link in Links(File.ReadAllText(document))
            select Path.GetFullPath(Path.Combine(Path.GetDirectoryName(document)!, link));
        Pages().Except(linked).Should().BeEmpty();
    }

    [Fact]
    public void SideBar_ListsThePagesForUsers()
    {
        var folder = Path.Combine(Checkout.Root, "docs");
        var listed = SideBarPattern()
            .Matches(File.ReadAllText(Path.Combine(folder, "toc.yml")))
            .Select(static entry => entry.Groups[1].Value);
        listed
            .Should()
            .BeEquivalentTo(
                Pages()
                    .Select(page => Path.GetRelativePath(folder, page))
                    .Where(static page => !page.StartsWith("internals/", StringComparison.Ordinal))
            );
    }

    [Fact]
    public void RelativeLinks_LeadToFiles()
    {
        var broken =
            from document in Documents()
            from link in Links(File.ReadAllText(document))
            let target = Path.GetFullPath(Path.Combine(Path.GetDirectoryName(document)!, link))
            where !Path.Exists(target)
            select $"{Path.GetRelativePath(Checkout.Root, document)}: {link}";
        broken.Should().BeEmpty();
    }

    [Fact]
    public void LinksToParts_LeadToHeadings()
    {
        var headings = Documents()
            .ToDictionary(
                static document => document,
                static document => Headings(File.ReadAllText(document)).ToHashSet(StringComparer.Ordinal)
            );
        var broken =
            from document in headings.Keys
            from Match link in PartLinkPattern().Matches(File.ReadAllText(document))
            let target = link.Groups["file"].Value is { Length: > 0 } file
                ? Path.GetFullPath(Path.Combine(Path.GetDirectoryName(document)!, file))
                : document
            where headings.TryGetValue(target, out var there) && !there.Contains(link.Groups["part"].Value)
            select $"{Path.GetRelativePath(Checkout.Root, document)}: {link.Value}";
        broken.Should().BeEmpty();
    }

    [Fact]
    public void Headings_AreNamedAsGitHubNamesThem() =>
        Headings("# One member\n```sh\n# no heading\n```\ntext\n### Puts, by 1 client: `kvctl`\n")
            .Should()
            .Equal("one-member", "puts-by-1-client-kvctl");

    [Fact]
    public void EveryDecision_IsInTheListOfDecisions()
    {
        var folder = Path.Combine(Checkout.Root, "docs/internals/adr");
        var listed = Links(File.ReadAllText(Path.Combine(folder, "README.md")));
        var written = Directory.EnumerateFiles(folder, "0*.md").Select(file => Path.GetFileName(file));
        listed.Order(StringComparer.Ordinal).Should().Equal(written.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void Links_SeesRelativeOnesOnly() =>
        Links("[x](a/b.md) [y](https://etcd.io/docs) [z](c.md#part) [w](#here)").Should().Equal("a/b.md", "c.md");

    /// <summary>
    /// Lists the pages under docs/. The redirect pages for paths that earlier releases printed are not included.
    /// </summary>
    private static IEnumerable<string> Pages() =>
        Directory.EnumerateFiles(Path.Combine(Checkout.Root, "docs"), "*.md", SearchOption.AllDirectories);

    private static IEnumerable<string> Documents() =>
        new[] { "docs", "src", "deploy" }
            .Select(folder => Path.Combine(Checkout.Root, folder))
            .Where(Directory.Exists)
            .SelectMany(static folder => Directory.EnumerateFiles(folder, "*.md", SearchOption.AllDirectories))
            .Concat(Directory.EnumerateFiles(Checkout.Root, "*.md"))
            .Append(Path.Combine(Checkout.Root, "tests/README.md"));

    private static IEnumerable<string> Links(string text) =>
        LinkPattern()
            .Matches(text)
            .Select(static match => match.Groups[1].Value.Split('#')[0])
            .Where(static link => link.Length > 0 && !link.Contains("://", StringComparison.Ordinal));

    /// <summary>
    /// Returns a page's link anchors. A heading's anchor is in lower case, with hyphens for spaces and without
    /// punctuation.
    /// </summary>
    internal static IEnumerable<string> Headings(string text) =>
        HeadingPattern()
            .Matches(CodePattern().Replace(text, ""))
            .Select(static match =>
                string.Concat(
                        match
                            .Groups[1]
                            .Value.ToLowerInvariant()
                            .Where(static letter => char.IsLetterOrDigit(letter) || letter is ' ' or '-' or '_')
                    )
                    .Replace(' ', '-')
            )
            .Concat(AnchorPattern().Matches(text).Select(static match => match.Groups[1].Value));

    [GeneratedRegex(@"\]\(([^)\s]+)\)")]
    private static partial Regex LinkPattern();

    [GeneratedRegex(@"\]\((?<file>[^)\s#:]*)#(?<part>[^)\s]+)\)")]
    private static partial Regex PartLinkPattern();

    [GeneratedRegex(@"href: ([^\s}]+)")]
    private static partial Regex SideBarPattern();

    [GeneratedRegex(@"^#+ +(.*?) *$", RegexOptions.Multiline)]
    private static partial Regex HeadingPattern();

    [GeneratedRegex("<a id=\"([^\"]+)\">")]
    private static partial Regex AnchorPattern();

    [GeneratedRegex(@"^```.*?^```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex CodePattern();
}
