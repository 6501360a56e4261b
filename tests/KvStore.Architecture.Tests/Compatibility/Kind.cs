namespace KvStore.Architecture.Tests;

/// <summary>The rows of one kind.</summary>
/// <param name="Title">Its heading.</param>
/// <param name="About">Text that applies to all rows.</param>
/// <param name="Columns">Names of key and facts.</param>
/// <param name="Rows">In the order of the page.</param>
internal sealed record Kind(string Title, string About, IReadOnlyList<string> Columns, IReadOnlyList<Row> Rows)
{
    /// <summary>The strings that a cited test's file must contain for a row. Null turns the check off.</summary>
    public Func<Row, string[]>? Mentions { get; init; }
}
