namespace KvStore.Ctl;

internal static class KeyVersions
{
    /// <summary>The newest version of each key, from versions that are sorted by key, and then oldest first.</summary>
    public static IEnumerable<T> LastOfEach<T>(IEnumerable<T> versions, Func<T, ReadOnlyMemory<byte>> keyOf)
        where T : class
    {
        T? last = null;
        foreach (var version in versions)
        {
            if (last is not null && !keyOf(last).Span.SequenceEqual(keyOf(version).Span))
                yield return last;
            last = version;
        }

        if (last is not null)
            yield return last;
    }
}
