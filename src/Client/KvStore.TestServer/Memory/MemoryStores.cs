using System.Buffers;
using System.Collections.Immutable;
using KvStore.Platform;

namespace KvStore.TestServer;

/// <summary>
/// Ordered stores in memory. The content of a store is immutable, so any thread may read it, and a scan or a checkpoint
/// copies nothing. All other calls come from one thread at a time.
/// </summary>
internal sealed class MemoryStores : IOrderedStoreProvider
{
    private readonly Dictionary<string, Store> _stores = new(StringComparer.Ordinal);

    public IOrderedStore Open(string directory) =>
        _stores[directory] = new Store(this, FindClosed(directory)?.Content ?? Content.Empty) { IsOpen = true };

    public void Destroy(string directory)
    {
        if (FindClosed(directory) is not null)
            _stores.Remove(directory);
    }

    private Store? FindClosed(string directory) =>
        _stores.TryGetValue(directory, out var store) && store.IsOpen
            ? throw new StorageException(StorageFailure.Locked, $"{directory}: the store is already open")
            : store;

    private sealed record Pair(byte[] Key, byte[] Value)
    {
        public int Bytes => Key.Length + Value.Length;
    }

    private sealed record Content(ImmutableSortedSet<Pair> Pairs, long Bytes)
    {
        public static Content Empty { get; } =
            new(
                ImmutableSortedSet.Create<Pair>(
                    Comparer<Pair>.Create(static (left, right) => left.Key.AsSpan().SequenceCompareTo(right.Key))
                ),
                0
            );

        public Content With(StoreBatch batch)
        {
            var pairs = Pairs.ToBuilder();
            var bytes = Bytes;
            for (var records = batch.Read(); records.MoveNext(); )
            {
                var pair = new Pair(records.Key.ToArray(), records.Value.ToArray());
                if (pairs.TryGetValue(pair, out var old) && pairs.Remove(old))
                    bytes -= old.Bytes;
                if (records.Operation == StoreBatch.Operation.Put && pairs.Add(pair))
                    bytes += pair.Bytes;
            }

            return new Content(pairs.ToImmutable(), bytes);
        }

        public int CountBelow(ReadOnlySpan<byte> key)
        {
            var index = Pairs.IndexOf(new Pair(key.ToArray(), []));
            return index < 0 ? ~index : index;
        }
    }

    private sealed class Store(MemoryStores owner, Content content) : IOrderedStore
    {
        private volatile Content _content = content;

        public bool IsOpen { get; set; }

        public Content Content => _content;

        public StoreSizes Sizes => new(_content.Bytes);

        public void Write(StoreBatch batch) => _content = Read().With(batch);

        public bool TryGet(ReadOnlySpan<byte> key, IBufferWriter<byte> destination)
        {
            if (!Read().Pairs.TryGetValue(new Pair(key.ToArray(), []), out var pair))
                return false;
            destination.Write(pair.Value);
            return true;
        }

        public IStoreScan Scan(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive)
        {
            var now = Read();
            return new Cursor(
                now.Pairs,
                now.CountBelow(fromInclusive),
                toExclusive.IsEmpty ? now.Pairs.Count : now.CountBelow(toExclusive)
            );
        }

        public void Flush() => ObjectDisposedException.ThrowIf(!IsOpen, this);

        public void Checkpoint(string directory)
        {
            if (!owner._stores.TryAdd(directory, new Store(owner, Read())))
                throw new StorageException($"{directory}: the directory already exists");
        }

        public void Dispose() => IsOpen = false;

        private Content Read()
        {
            ObjectDisposedException.ThrowIf(!IsOpen, this);
            return _content;
        }
    }

    private sealed class Cursor(ImmutableSortedSet<Pair> pairs, int first, int end) : IStoreScan
    {
        private int _next = first;
        private Pair? _current;

        public ReadOnlySpan<byte> Key => _current!.Key;

        public ReadOnlySpan<byte> Value => _current!.Value;

        public bool MoveNext()
        {
            _current = _next < end ? pairs[_next++] : null;
            return _current is not null;
        }

        public void Dispose() => _next = end;
    }
}
