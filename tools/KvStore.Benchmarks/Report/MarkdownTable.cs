namespace KvStore.Benchmarks;

internal static class MarkdownTable
{
    /// <summary>The first column has names, and the other columns have figures.</summary>
    public static string Of(IReadOnlyList<string> titles, IEnumerable<string> rows)
    {
        var alignments = "|---|" + string.Concat(Enumerable.Repeat("--:|", titles.Count - 1));
        return $"{Cells(titles)}\n{alignments}\n{string.Join('\n', rows)}\n";
    }

    public static string Cells(params IEnumerable<string> cells) => $"| {string.Join(" | ", cells)} |";
}
