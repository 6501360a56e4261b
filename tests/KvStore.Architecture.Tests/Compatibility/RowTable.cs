namespace KvStore.Architecture.Tests;

/// <summary>
/// Reads a table from a text file. " | " separates the columns, the last column is the evidence, and '#' starts a
/// comment.
/// </summary>
internal sealed class RowTable
{
    private const string Separator = " | ";

    private readonly Dictionary<string, string[]> _rows = new(StringComparer.Ordinal);

    private RowTable(string name, IEnumerable<string> lines)
    {
        foreach (var line in lines.Where(static line => line.Length > 0 && line[0] != '#'))
        {
            var columns = line.Split(Separator, StringSplitOptions.TrimEntries);
            columns.Length.Should().BeGreaterThanOrEqualTo(2, $"{name}: a row without evidence column: {line}");
            _rows.TryAdd(columns[0], columns).Should().BeTrue($"{name}: two rows for {columns[0]}");
        }
    }

    public IEnumerable<string> Keys => _rows.Keys;

    public static RowTable Read(string name) =>
        new(
            name,
            File.ReadLines(Path.Combine(Checkout.Root, "tests/KvStore.Architecture.Tests/Compatibility/Tables", name))
        );

    /// <summary>
    /// Returns a row's columns except the first (its key) and the last (its evidence), or an empty list for an unknown
    /// key.
    /// </summary>
    public IReadOnlyList<string> Facts(string key) => _rows.TryGetValue(key, out var columns) ? columns[1..^1] : [];

    public string Evidence(string key) => _rows.TryGetValue(key, out var columns) ? columns[^1] : "";

    public IReadOnlyList<Row> Rows(Func<string, IEnumerable<string>>? witnesses = null) =>
        [
            .. _rows.Values.Select(columns =>
                Row.Of(columns[0], columns[1..^1], columns[^1], witnesses?.Invoke(columns[0]) ?? [])
            ),
        ];
}
