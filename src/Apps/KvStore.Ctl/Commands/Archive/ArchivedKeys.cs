using Google.Protobuf;
using KvStore.Archive;
using KvStore.Protocol.Mvcc;

namespace KvStore.Ctl;

/// <summary>
/// Reads selected keys as they were at a point in time, by replaying the backup archive's whole base snapshot and the
/// later changes. Keys that do not fit into memory go to a temporary file.
/// </summary>
internal sealed class ArchivedKeys(SortSpace space, bool mayStayInMemory) : IDisposable
{
    /// <summary>The memory of a pair besides its key and value.</summary>
    private const int PairBytes = 250;

    /// <summary>The newest version of keys that are not yet in the sorter. Most old versions never get there.</summary>
    private readonly Dictionary<ByteString, KeyValue> _recent = [];
    private readonly KeySorter _sorted = new(space) { MayStayInMemory = mayStayInMemory };
    private long _recentBytes;

    /// <summary>The pairs that exist after <see cref="Read"/>, in key order.</summary>
    public IEnumerable<KeyValue> Pairs =>
        KeyVersions
            .LastOfEach(_sorted.Read(), static record => record.Key.Memory)
            .Select(static record => record.Pair)
            .Where(static pair => !IsDeletion(pair));

    public void Read(ArchiveReplay replay, Func<ReadOnlySpan<byte>, bool> isWanted, Action<ArchivedRecord> onRecord)
    {
        replay.Run(
            version =>
            {
                if (isWanted(version.Key))
                    Add(version.ToKeyValue());
            },
            onRecord
        );
        MoveToSorter();
    }

    public void Dispose() => _sorted.Dispose();

    public static bool HasPrefix(ReadOnlySpan<byte> key, IReadOnlyList<ByteString> prefixes)
    {
        foreach (var prefix in prefixes)
        {
            if (key.StartsWith(prefix.Span))
                return true;
        }

        return false;
    }

    public static int Compare(ByteString left, ByteString right) => left.Span.SequenceCompareTo(right.Span);

    /// <summary>The prefixes that a flag gives, sorted, without those that a shorter prefix covers.</summary>
    public static List<ByteString> Prefixes(ParseResult flags, Flag<string[]> flag)
    {
        var prefixes = new List<ByteString>();
        foreach (var prefix in flags.Value(flag).Order(StringComparer.Ordinal).Select(GoText.ToBytes))
        {
            if (!HasPrefix(prefix.Span, prefixes))
                prefixes.Add(prefix);
        }

        return prefixes;
    }

    /// <summary>The stored pair of a deletion has only a key, and so the version 0.</summary>
    private static bool IsDeletion(KeyValue pair) => pair.Version == 0;

    private static long BytesOf(KeyValue pair) => (long)PairBytes + pair.Key.Length + pair.Value.Length;

    private void Add(KeyValue pair)
    {
        if (_recent.Remove(pair.Key, out var older))
            _recentBytes -= BytesOf(older);
        // A deletion is needed only to hide an older version that the sorter may have.
        if (IsDeletion(pair) && _sorted.Count == 0)
            return;
        _recent.Add(pair.Key, pair);
        _recentBytes += BytesOf(pair);
        if (_recentBytes >= space.RunBytes)
            MoveToSorter();
    }

    private void MoveToSorter()
    {
        foreach (var pair in _recent.Values)
            _sorted.Add(new KeyRecord(pair));
        _recent.Clear();
        _recentBytes = 0;
    }
}
