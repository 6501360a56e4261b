namespace KvStore.Testing;

/// <summary>
/// Collects what a test has observed, and compares it with a checked-in file on which docs/reference/compatibility.md
/// is based. The test must observe everything in that file, and may observe more. KVSTORE_REWRITE=1 rewrites the file.
/// </summary>
public sealed class Witness
{
    private readonly SortedSet<string> _seen = new(StringComparer.Ordinal);

    public void Saw(string what) => _seen.Add(what);

    /// <summary>
    /// Asserts that the test has made every observation that the given file lists. Call this at the end of the test.
    /// </summary>
    /// <param name="file">The path relative to the checkout: tests/…/testdata/witnessed-….txt.</param>
    /// <param name="test">The test, as Class.Method.</param>
    public void Hold(string file, string test)
    {
        var path = Path.Combine(Checkout.Root, file);
        if (Environment.GetEnvironmentVariable("KVSTORE_REWRITE") == "1")
            File.WriteAllLines(path, _seen.Prepend("# " + test));
        Assert.Empty(File.ReadAllLines(path).Skip(1).Except(_seen, StringComparer.Ordinal));
    }
}
