using System.Text.RegularExpressions;

namespace KvStore.Architecture.Tests;

/// <summary>
/// Checks the links to the manual in alerts, findings of `kvctl doctor`, messages and comments. People follow such
/// links long after the release that printed them.
/// </summary>
public sealed partial class PrintedLinkTests
{
    private static readonly string _docs = Path.Combine(Checkout.Root, "docs");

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
            where found.File != "eng/moved-pages.txt" && !Exists(_docs, found.Link)
            select $"{found.File}: {found.Link}";
        wrong.Should().BeEmpty();
    }

    [Fact]
    public async Task LinksOfReleases_StillLeadSomewhere()
    {
        var links = File.ReadLines(Path.Combine(Checkout.Root, "tests/KvStore.Architecture.Tests/released-links.txt"))
            .Where(static line => !line.StartsWith('#'))
            .ToList();
        links.Should().NotBeEmpty();
        using var moved = new TestFolder();
        var made = await ChildProcess.RunAsync(Path.Combine(Checkout.Root, "eng/moved-pages.sh"), [moved.Path]);
        made.ExitCode.Should().Be(0);
        links.Where(link => !Exists(_docs, link) && !Exists(moved.Path, link)).Should().BeEmpty();
    }

    [Fact]
    public void MovedPages_LeadToPagesAndHeadings_AndReplaceNone()
    {
        var rows = File.ReadLines(Path.Combine(Checkout.Root, "eng/moved-pages.txt"))
            .Where(static line => !line.StartsWith('#'))
            .Select(static line => line.Split('|', StringSplitOptions.TrimEntries))
            .Select(static cells => (Old: cells[0], New: cells[2]))
            .ToList();
        rows.Should().OnlyContain(row => Exists(_docs, row.New) && !Exists(_docs, row.Old));
    }

    /// <summary>
    /// Returns true if the linked page exists in the folder, and has the heading that the link names.
    /// </summary>
    private static bool Exists(string folder, string link)
    {
        var parts = link.Split('#');
        var path = Path.Combine(folder, parts[0]);
        if (!File.Exists(path))
            return false;
        return parts is not [_, var anchor] || DocumentTests.Headings(File.ReadAllText(path)).Contains(anchor);
    }

    /// <summary>
    /// Matches a page's path after docs/ or /doc/kvstore/, or a path relative to those folders. In a Prometheus
    /// alerting rule, the closing <c>" }}</c> of a template stands between the path and the anchor.
    /// </summary>
    [GeneratedRegex(
        """(?:\bdocs/|/doc/kvstore/|(?<![\w/$.*-])(?=[a-z]+/)(?!docs/|src/|deploy/|grpc/))(?<page>[\w/-]+\.md)(?:" \}\})?(?<anchor>#[\w-]+)?"""
    )]
    private static partial Regex PagePattern();
}
