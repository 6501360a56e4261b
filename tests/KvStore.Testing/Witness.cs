namespace KvStore.Testing;

/// <summary>
/// A test's observations, kept in a file beside it for docs/reference/compatibility.md. KVSTORE_REWRITE=1 writes the
/// file. Otherwise a run must observe everything in the file, and may observe more.
/// </summary>
public sealed class Witness
{
    private readonly SortedSet<string> _seen = new(StringComparer.Ordinal);

    public void Saw(string what) => _seen.Add(what);

    /// <summary>Asserts that the run has observed everything in the file. Call this at the end of the run.</summary>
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
