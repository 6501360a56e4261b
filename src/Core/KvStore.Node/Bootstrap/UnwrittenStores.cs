using System.Buffers;
using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// Shows the stores of a disk, and keeps every write to them in memory, as <see cref="UnwrittenFiles"/> does for files.
/// Replaying a member's log writes about as much as its memory tables held when it stopped. One thread at a time.
/// </summary>
/// <param name="openForReading">
/// Opens the store in a directory without changing it. Returns null if there is none.
/// </param>
public sealed class UnwrittenStores(Func<string, IOrderedStore?> openForReading) : IOrderedStoreProvider
{
    public IOrderedStore Open(string directory) => new Store(openForReading(directory));

    public IOrderedStore? OpenForReading(string directory) => openForReading(directory);

    public void Destroy(string directory)
    {
        // The stores on the disk stay as they are.
    }

    /// <summary>The last write to a key. A null value stands for a deletion.</summary>
    private sealed record Change(byte[] Key, byte[]? Value)
    {
        public static Comparer<Change> ByKey { get; } =
            Comparer<Change>.Create(static (left, right) => left.Key.AsSpan().SequenceCompareTo(right.Key));

        public long Bytes => Key.Length + (Value?.Length ?? 0);

        public static Change At(ReadOnlySpan<byte> key) => new(key.ToArray(), Value: null);
    }

    private sealed class Store(IOrderedStore? disk) : IOrderedStore
    {
        private readonly SortedSet<Change> _changes = new(Change.ByKey);
        private long _changedBytes;

        public StoreSizes Sizes => new((disk?.Sizes.TotalBytes ?? 0) + _changedBytes);

        public void Write(StoreBatch batch)
        {
            for (var records = batch.Read(); records.MoveNext(); )
            {
                var isPut = records.Operation == StoreBatch.Operation.Put;
                var change = new Change(records.Key.ToArray(), isPut ? records.Value.ToArray() : null);
                if (_changes.TryGetValue(change, out var earlier) && _changes.Remove(earlier))
                    _changedBytes -= earlier.Bytes;
                _changes.Add(change);
                _changedBytes += change.Bytes;
            }
        }

        public bool TryGet(ReadOnlySpan<byte> key, IBufferWriter<byte> destination)
        {
            if (!_changes.TryGetValue(Change.At(key), out var change))
                return disk?.TryGet(key, destination) ?? false;
            destination.Write(change.Value.AsSpan());
            return change.Value is not null;
        }

        public IStoreScan Scan(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive) =>
            new MergedScan(disk?.Scan(fromInclusive, toExclusive), ChangesIn(fromInclusive, toExclusive));

        public IStoreScan ScanAhead(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive) =>
            new MergedScan(disk?.ScanAhead(fromInclusive, toExclusive), ChangesIn(fromInclusive, toExclusive));

        public void Flush()
        {
            // The writes stay in memory.
        }

        public void Checkpoint(string directory) =>
            throw new StorageException(StorageFailure.NotSupported, "a store that is only read cannot be copied");

        public void Dispose() => disk?.Dispose();

        private Queue<Change> ChangesIn(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive)
        {
            var found = new Queue<Change>();
            var first = Change.At(fromInclusive);
            var last = toExclusive.IsEmpty ? _changes.Max : Change.At(toExclusive);
            if (last is null || Change.ByKey.Compare(first, last) > 0)
                return found;
            foreach (var change in _changes.GetViewBetween(first, last))
            {
                if (toExclusive.IsEmpty || !toExclusive.SequenceEqual(change.Key))
                    found.Enqueue(change);
            }

            return found;
        }
    }

    private sealed class MergedScan(IStoreScan? disk, Queue<Change> changes) : IStoreScan
    {
        /// <summary>The current pair if it is a change. Null if it is the disk's.</summary>
        private Change? _change;
        private bool _isDiskPairUsed = true;
        private bool _hasDiskPair;

        public ReadOnlySpan<byte> Key => _change is null ? disk!.Key : _change.Key;

        public ReadOnlySpan<byte> Value => _change is null ? disk!.Value : _change.Value;

        public bool MoveNext()
        {
            do
            {
                if (_isDiskPairUsed)
                    _hasDiskPair = disk?.MoveNext() ?? false;
                if (!_hasDiskPair && changes.Count == 0)
                {
                    _isDiskPairUsed = false;
                    return false;
                }

                var order = CompareDiskToChanges();
                _isDiskPairUsed = order <= 0;
                _change = order >= 0 ? changes.Dequeue() : null;
            } while (_change is { Value: null });

            return true;
        }

        public void Dispose() => disk?.Dispose();

        /// <summary>Negative if the disk's pair comes first, and zero if the next change replaces that pair.</summary>
        private int CompareDiskToChanges()
        {
            if (!_hasDiskPair)
                return 1;
            return changes.TryPeek(out var next) ? disk!.Key.SequenceCompareTo(next.Key) : -1;
        }
    }
}
