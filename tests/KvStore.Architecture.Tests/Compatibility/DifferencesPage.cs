using KvStore.Server;

namespace KvStore.Architecture.Tests;

/// <summary>Generates docs/reference/compatibility.md, which lists how KvStore differs from etcd.</summary>
internal static class DifferencesPage
{
    public static string Write(IReadOnlyList<Kind> kinds)
    {
        var page = new MarkdownPage();
        page.Heading("# Compatibility with etcd");
        page.Line(
            "KvStore behaves as etcd 3.7. Clients, flags, errors, metrics, JSON paths, snapshots and the command line work as with etcd, except for what this page lists."
        );
        page.Line("[The contract](../internals/testing/contract.md) says how much of that is tested.");
        page.Line("The tests run etcd 3.5 beside KvStore; what 3.7 does differently is taken from its source.");
        AppendMissing(page, kinds);
        AppendDifferences(page);
        AppendFlags(page);
        AppendOldNames(page);
        return page.MadeFrom("the code and tests/KvStore.Architecture.Tests/Compatibility/Tables");
    }

    private static void AppendMissing(MarkdownPage page, IReadOnlyList<Kind> kinds)
    {
        page.Heading("## What is missing");
        page.Table(
            ["In etcd", "What it is", "Instead"],
            kinds
                .SelectMany(kind => kind.Rows)
                .Where(row => row.Missing is not null)
                .Select(row => (string[])[MarkdownPage.Code(row.Key), string.Join(", ", row.Facts), row.Missing!])
        );
    }

    private static void AppendDifferences(MarkdownPage page)
    {
        page.Heading("## What differs on purpose");
        AppendRows(page, RowTable.Read("differences.txt"));
        page.Heading("### Where the start is stricter");
        page.Line(
            "KvStore starts with other settings that etcd starts with, and logs a warning if they have no effect or are unsafe."
        );
        page.Line("");
        AppendRows(page, RowTable.Read("stricter.txt"));
        page.Heading("### Rare cases");
        AppendRows(page, RowTable.Read("rare-differences.txt"));
        page.Line("");
        page.Line(
            "Tests that [compare KvStore with etcd](../internals/testing/differential.md) allow these differences by their numbers."
        );
    }

    private static void AppendRows(MarkdownPage page, RowTable differences) =>
        page.Table(
            ["About", "etcd", "KvStore", "What you gain", "No."],
            differences.Keys.Select(number =>
                (string[])[.. differences.Facts(number), differences.Evidence(number), number]
            )
        );

    private static void AppendFlags(MarkdownPage page)
    {
        page.Heading("## Flags without effect");
        page.Line(
            "KvStore accepts these flags, so that command lines and files for etcd keep working. It logs a warning if one is set."
        );
        page.Line("");
        page.Table(
            ["Flag", "Why"],
            Reasons(
                ServerOptions
                    .Flags.All.Where(flag => flag.Effect == FlagEffect.Inert)
                    .Select(flag => ("--" + flag.Name, flag.Note))
            )
        );
        page.Line("");
        page.Line("These feature gates have no effect either:");
        page.Line("");
        page.Table(
            ["Feature gate", "Why"],
            Reasons(FeatureGates.All.Where(gate => gate.Note.Length > 0).Select(gate => (gate.Name, gate.Note)))
        );
        page.Line("");
        page.Line("A member does not start with these flags:");
        page.Line("");
        page.Table(
            ["Flag", "Why"],
            Reasons(
                ServerOptions
                    .Flags.All.Where(flag => flag.Effect == FlagEffect.Refused)
                    .Select(flag => ("--" + flag.Name, flag.Note))
            )
        );
    }

    private static void AppendOldNames(MarkdownPage page)
    {
        page.Heading("## Flags of older versions");
        page.Line(
            $"- `--{RenamedFlags.ExperimentalPrefix}…`, the names of etcd 3.5, set the flags and feature gates that they became."
        );
        page.Line(
            $"- As in etcd, these are ignored with a warning: {Names(RenamedFlags.Ignored.Order(StringComparer.Ordinal).Select(name => "--" + name))}."
        );
    }

    /// <summary>
    /// Groups names by the note that explains their difference from etcd, and returns a table row for each note.
    /// </summary>
    private static IEnumerable<IReadOnlyList<string>> Reasons(IEnumerable<(string Name, string Note)> notes) =>
        notes
            .GroupBy(note => note.Note, StringComparer.Ordinal)
            .Select(group => (string[])[Names(group.Select(note => note.Name)), group.Key]);

    private static string Names(IEnumerable<string> names) => string.Join(", ", names.Select(MarkdownPage.Code));
}
