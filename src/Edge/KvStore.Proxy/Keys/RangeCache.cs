using Google.Protobuf;

namespace KvStore.Proxy;

/// <summary>
/// Caches serializable reads by token and request. An entry is reserved before the member is asked. Writes also remove
/// reservations, so a response that a write overtook is never stored. Evicts the oldest entries. Thread-safe.
/// </summary>
internal sealed class RangeCache(GrpcProxyOptions options)
{
    /// <summary>A response above 1/16 of the cache is not stored, because it would evict too many entries.</summary>
    private const int AnswerShare = 16;

    private readonly Lock _lock = new();
    private readonly Dictionary<CacheKey, LinkedListNode<Entry>> _entries = [];
    private readonly LinkedList<Entry> _byAge = [];
    private long _bytes;

    public int Count => _byAge.Count;

    public long Hits { get; private set; }

    public long Misses { get; private set; }

    /// <summary>
    /// Returns the cached response. On null, ask a member and call <see cref="Fill"/> with <paramref name="entry"/>.
    /// </summary>
    public byte[]? FindOrReserve(CacheKey cacheKey, KeySpan keys, long revisionMin, out Entry entry)
    {
        lock (_lock)
        {
            Trim();
            if (
                _entries.TryGetValue(cacheKey, out var node)
                && node.Value.Answer is not null
                && node.Value.Revision < revisionMin
            )
                Remove(node);
            if (node?.List is null)
            {
                node = _byAge.AddLast(new Entry(cacheKey, keys, options.Time.GetTimestamp()));
                _entries.Add(cacheKey, node);
                _bytes += node.Value.Bytes;
                Trim();
            }

            entry = node.Value;
            if (entry.Answer is null)
                Misses++;
            else
                Hits++;
            return entry.Answer;
        }
    }

    public void Fill(Entry entry, byte[] answer, long revision)
    {
        lock (_lock)
        {
            if (
                _entries.GetValueOrDefault(entry.CacheKey)?.Value != entry
                || entry.Answer is not null
                || answer.Length > options.CacheBytesMax / AnswerShare
            )
                return;
            entry.Answer = answer;
            entry.Revision = revision;
            _bytes += answer.Length;
            Trim();
        }
    }

    public void Forget(CacheKey cacheKey)
    {
        lock (_lock)
        {
            if (_entries.TryGetValue(cacheKey, out var node))
                Remove(node);
        }
    }

    public void Forget(KeySpan changed)
    {
        lock (_lock)
        {
            Trim();
            for (LinkedListNode<Entry>? node = _byAge.First, next; node is not null; node = next)
            {
                next = node.Next;
                if (node.Value.Keys.Overlaps(changed))
                    Remove(node);
            }
        }
    }

    private void Trim()
    {
        while (
            _byAge.First is { } oldest
            && (
                _byAge.Count > options.CacheEntriesMax
                || _bytes > options.CacheBytesMax
                || options.Time.GetElapsedTime(oldest.Value.Reserved) >= options.CacheAgeMax
            )
        )
        {
            Remove(oldest);
        }
    }

    private void Remove(LinkedListNode<Entry> node)
    {
        _byAge.Remove(node);
        _entries.Remove(node.Value.CacheKey);
        _bytes -= node.Value.Bytes;
    }

    internal readonly record struct CacheKey(string? Token, ByteString Request);

    internal sealed class Entry(CacheKey cacheKey, KeySpan keys, long reserved)
    {
        public CacheKey CacheKey => cacheKey;

        public KeySpan Keys => keys;

        public long Reserved => reserved;

        public byte[]? Answer { get; set; }

        public long Revision { get; set; }

        public long Bytes =>
            (sizeof(char) * (cacheKey.Token?.Length ?? 0L))
            + cacheKey.Request.Length
            + keys.Key.Length
            + keys.End.Length
            + (Answer?.Length ?? 0);
    }
}
