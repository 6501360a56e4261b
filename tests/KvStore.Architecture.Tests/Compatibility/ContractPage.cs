using System.Globalization;

namespace KvStore.Architecture.Tests;

/// <summary>
/// Generates docs/internals/testing/contract.md, which lists each promise of etcd with the tests that cover it.
/// </summary>
internal static class ContractPage
{
    public static string Write(IReadOnlyList<Kind> kinds)
    {
        var page = new MarkdownPage();
        page.Heading("# The contract with etcd's users, row by row");
        page.Line(
            "Everything that users of etcd 3.7 can rely on, with the tests that show it. [COMPATIBILITY](../../reference/compatibility.md) says what differs."
        );
        page.Line("");
        page.Table(
            ["Kind", "Rows", "Tested", "By design", "Missing"],
            [
                .. kinds.Select(kind => Counts(kind.Title, kind.Rows)),
                Counts("All", [.. kinds.SelectMany(kind => kind.Rows)]),
            ]
        );
        page.Line("");
        page.Line("- *Tested*: the named test fails if KvStore does not do this.");
        page.Line("- *By design*: it has no meaning in KvStore, or differs on purpose; the row says why.");
        page.Line("- *Missing*: KvStore does not do this, or no test shows it.");
        page.Line("");
        page.Line(
            "`KvStore.Architecture.Tests` writes this page with `KVSTORE_REWRITE=1`, from the protos, the code, its tables and the notes of other tests. Do not edit it."
        );
        foreach (var kind in kinds)
        {
            page.Heading($"## {kind.Title}");
            page.Line(kind.About);
            page.Line("");
            page.Table([.. kind.Columns, "Tests"], kind.Rows.Select(row => Cells(kind, row)));
        }

        return page.ToString();
    }

    private static string[] Counts(string title, IReadOnlyList<Row> rows) =>
        [
            title,
            .. new[]
            {
                rows.Count,
                rows.Count(row => row is { Missing: null, ByDesign: null }),
                rows.Count(row => row.ByDesign is not null),
                rows.Count(row => row.Missing is not null),
            }.Select(count => count.ToString(CultureInfo.InvariantCulture)),
        ];

    private static string[] Cells(Kind kind, Row row)
    {
        row.Facts.Count.Should()
            .Be(
                kind.Columns.Count - 1,
                $"{kind.Title}: {row.Key} has {row.Facts.Count + 1} columns of {kind.Columns.Count}"
            );
        return [Coded(row.Key), .. row.Facts, Evidence(row)];
    }

    /// <summary>
    /// Formats the subject of a table row as Markdown code if it is a name, and leaves it as prose if it is a sentence.
    /// </summary>
    private static string Coded(string key) =>
        key.Contains('`', StringComparison.Ordinal)
        || (key.Contains(' ', StringComparison.Ordinal) && char.IsAsciiLetterUpper(key[0]))
            ? key
            : MarkdownPage.Code(key);

    private static string Evidence(Row row) =>
        row switch
        {
            { Missing: { } reason } => $"**missing**: {reason}",
            { ByDesign: { } reason } => $"by design: {reason}",
            _ => string.Join(", ", row.Tests.Select(MarkdownPage.Code)),
        };
}
