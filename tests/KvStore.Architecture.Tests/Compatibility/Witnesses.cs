namespace KvStore.Architecture.Tests;

/// <summary>
/// Reads the files in which tests record their comparisons with etcd. A test writes its file with KVSTORE_REWRITE=1,
/// and otherwise checks its run against the file. The first line names the test; each later line names one compared
/// item.
/// </summary>
internal sealed class Witnesses
{
    private readonly Dictionary<string, List<string>> _tests = new(StringComparer.Ordinal);

    public Witnesses()
    {
        foreach (
            var file in Directory
                .EnumerateFiles(Path.Combine(Checkout.Root, "tests"), "witnessed-*.txt", SearchOption.AllDirectories)
                .Order(StringComparer.Ordinal)
        )
        {
            if (file.Contains("/bin/", StringComparison.Ordinal) || file.Contains("/obj/", StringComparison.Ordinal))
                continue;
            var lines = File.ReadAllLines(file);
            foreach (var seen in lines[1..])
                Add(seen, lines[0].TrimStart('#', ' '));
        }
    }

    /// <summary>Returns the tests that compared this item with etcd, if any.</summary>
    public IEnumerable<string> Of(string seen) => _tests.GetValueOrDefault(seen) ?? [];

    private void Add(string seen, string test)
    {
        if (!_tests.TryGetValue(seen, out var tests))
            _tests[seen] = tests = [];
        if (!tests.Contains(test))
            tests.Add(test);
    }
}
