namespace KvStore.Architecture.Tests;

/// <summary>One category of etcd's contract, such as flags or metrics.</summary>
/// <param name="Title">The heading of the category's section.</param>
/// <param name="About">Text that applies to all rows.</param>
/// <param name="Columns">The headings of the key column and the fact columns.</param>
/// <param name="Rows">The rows, in the order in which the page shows them.</param>
internal sealed record Kind(string Title, string About, IReadOnlyList<string> Columns, IReadOnlyList<Row> Rows)
{
    /// <summary>
    /// Returns the names of a row's subject. A test that the row cites as evidence must have at least one of them in
    /// its source file. Null turns this check off.
    /// </summary>
    public Func<Row, string[]>? Mentions { get; init; }
}
