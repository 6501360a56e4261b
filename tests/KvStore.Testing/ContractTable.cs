namespace KvStore.Testing;

/// <summary>
/// Reads the tables behind docs/reference/compatibility.md, for tests that check each row against KvStore or etcd.
/// </summary>
public static class ContractTable
{
    /// <summary>Returns the rows of a table, split into columns.</summary>
    /// <param name="name">The table's file name.</param>
    public static IReadOnlyList<string[]> Read(string name) =>
        [
            .. File.ReadLines(
                    Path.Combine(Checkout.Root, "tests/KvStore.Architecture.Tests/Compatibility/Tables", name)
                )
                .Where(static line => line.Length > 0 && line[0] != '#')
                .Select(static line => line.Split(" | ", StringSplitOptions.TrimEntries)),
        ];
}
