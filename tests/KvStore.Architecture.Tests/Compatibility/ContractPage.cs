using System.Globalization;

namespace KvStore.Architecture.Tests;

/// <summary>
/// Generates the report that lists each promise of etcd with its tests, and the report's summary in
/// docs/internals/testing/contract.md.
/// </summary>
internal static class ContractPage
{
    public const string ReportPath = ".cache/contract.md";

    public static string WriteSummary(IReadOnlyList<Kind> kinds)
    {
        var page = new MarkdownPage();
        page.Heading("# The contract with etcd's users");
        page.Line("The contract has a row for everything that users of etcd 3.7 can rely on.");
        page.Line("Tests that compare answers [run etcd 3.5](../TESTING.md#which-etcd).");
        page.Line($"`./build.sh test architecture` writes all rows with their tests to `{ReportPath}`.");
        page.Table(
            ["Kind", "Rows", "Tested", "By design", "Missing"],
            [
                .. kinds.Select(kind => Counts(kind.Title, kind.Rows)),
                Counts("All", [.. kinds.SelectMany(kind => kind.Rows)]),
            ]
        );
        page.Line("");
        page.Line("- *Tested*: a test fails if KvStore does not do this.");
        page.Line("- *By design*: it has no meaning in KvStore, or differs on purpose; the row says why.");
        page.Line("- *Missing*: KvStore does not do this, or no test shows it.");
        page.Heading("## Exceptions");
        var exceptions =
            from kind in kinds
            from row in kind.Rows
            where row.Missing is not null || row.ByDesign is not null
            select new[] { kind.Title, Coded(row.Key), Evidence(row) };
        page.Table(["Kind", "Row", "Reason"], exceptions);
        return page.MadeFrom("the protos, the code, and the tables and notes of the tests");
    }

    public static string WriteReport(IReadOnlyList<Kind> kinds)
    {
        var page = new MarkdownPage();
        page.Heading("# The contract with etcd's users, row by row");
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
