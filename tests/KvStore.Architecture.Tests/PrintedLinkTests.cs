using System.Text.RegularExpressions;

namespace KvStore.Architecture.Tests;

/// <summary>
/// Alerts, findings, messages and comments name pages of the manual. People follow them long after the release that
/// printed them.
/// </summary>
public sealed partial class PrintedLinkTests
{
    private static readonly string[] _kinds =
    [
        ".cs",
        ".csproj",
        ".js",
        ".json",
        ".md",
        ".proto",
        ".py",
        ".service",
        ".env",
        ".sh",
        ".tpl",
        ".txt",
        ".yaml",
        ".yml",
    ];

    [Fact]
    public void LinksInTheCode_LeadToPagesAndHeadings()
    {
        var links = (
            from folder in new[] { "src", "deploy", "protos", "eng" }
            from file in Directory.EnumerateFiles(Path.Combine(Checkout.Root, folder), "*", SearchOption.AllDirectories)
            where
                _kinds.Contains(Path.GetExtension(file))
                && !file.Contains("/obj/", StringComparison.Ordinal)
                && !file.Contains("/bin/", StringComparison.Ordinal)
            from Match link in PagePattern().Matches(File.ReadAllText(file))
            select (File: Path.GetRelativePath(Checkout.Root, file), Link: link.Result("${page}${anchor}"))
        )
            .Distinct()
            .ToList();
        links
            .Select(static found => found.File)
            .Should()
            .Contain([
                "deploy/monitoring/alerts.yml",
                "deploy/systemd/kvstore.service",
                "src/Apps/KvStore.Ctl/Commands/Doctor/Ailment.cs",
            ]);
        var wrong =
            from found in links
            let page = PageOf(found.Link)
            where page is null || page.StartsWith("# Moved", StringComparison.Ordinal)
            select $"{found.File}: {found.Link}";
        wrong.Should().BeEmpty();
    }

    [Fact]
    public void LinksOfReleases_StillLeadSomewhere()
    {
        var links = File.ReadLines(Path.Combine(Checkout.Root, "tests/KvStore.Architecture.Tests/released-links.txt"))
            .Where(static line => !line.StartsWith('#'))
            .ToList();
        links.Should().NotBeEmpty();
        links.Where(static link => PageOf(link) is null).Should().BeEmpty();
    }

    /// <summary>The text of the page, or null if the page or its heading is missing.</summary>
    private static string? PageOf(string link)
    {
        var parts = link.Split('#');
        var path = Path.Combine(Checkout.Root, "docs", parts[0]);
        var text = File.Exists(path) ? File.ReadAllText(path) : null;
        return text is not null && parts is [_, var anchor] && !DocumentTests.Headings(text).Contains(anchor)
            ? null
            : text;
    }

    /// <summary>
    /// A path behind docs/ or behind the package's folder, or one that begins a word and is relative to them. An
    /// alert's anchor follows its template.
    /// </summary>
    [GeneratedRegex(
        """(?:\bdocs/|/doc/kvstore/|(?<![\w/$.*-])(?=[a-z]+/)(?!docs/|src/|deploy/|grpc/))(?<page>[\w/-]+\.md)(?:" \}\})?(?<anchor>#[\w-]+)?"""
    )]
    private static partial Regex PagePattern();
}
