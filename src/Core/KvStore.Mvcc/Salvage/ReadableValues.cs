using System.Buffers;
using System.Collections;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Shows a store whose revision table is damaged, and whose key table is sound. The key table lists every stored
/// version. So a scan knows where to go on after a damaged block, and which versions were in that block. Those versions
/// are <i>lost</i>: scans leave them out, and a point read of one fails. Takes 16 bytes of memory for each version.
/// </summary>
public sealed class ReadableValues : SalvagedStore
{
    /// <summary>The positions of all versions that the key table lists, in ascending order.</summary>
    private readonly List<ItemRevision> _versions = [];
    private readonly BitArray _isLost;

    /// <summary>Tries to read every version. <paramref name="onStep"/> is called often, and may throw.</summary>
    public ReadableValues(IOrderedStore damaged, Action onStep)
        : base(damaged, StoreKeys.RevisionTable)
    {
        using (var rows = damaged.Scan([StoreKeys.KeyTable], [StoreKeys.KeyTable + 1]))
        {
            while (rows.MoveNext())
            {
                StoreKeys.ReadKeyKey(rows.Key, out var position);
                _versions.Add(position);
                onStep();
            }
        }

        _versions.Sort();
        _isLost = new BitArray(_versions.Count);
        using var reader = new PairReader(damaged);
        for (var i = 0; i < _versions.Count; i++)
        {
            _isLost[i] = !reader.TryRead(_versions[i]);
            LostVersions += _isLost[i] ? 1 : 0;
            onStep();
        }
    }

    /// <summary>Zero if the damage has only hit values that a compaction has removed.</summary>
    public long LostVersions { get; }

    /// <summary>How often a point read has asked for a lost version.</summary>
    public long FailedReads { get; private set; }

    public bool IsLost(ItemRevision position) => _versions.BinarySearch(position) is >= 0 and var at && _isLost[at];

    public override bool TryGet(ReadOnlySpan<byte> key, IBufferWriter<byte> destination)
    {
        if (!StoredRevisions.IsPair(key) || !IsLost(StoredRevisions.PlaceOf(key)))
            return base.TryGet(key, destination);
        FailedReads++;
        throw Unreadable(StoredRevisions.PlaceOf(key));
    }

    private protected override IStoreScan ScanTable() => new ReadableScan(this);

    private static StorageException Unreadable(ItemRevision position) =>
        new(StorageFailure.Corrupt, $"the value of revision {position.Main} cannot be read");

    /// <summary>Fails if the damage has grown, because the lost versions may already have been reported.</summary>
    private sealed class ReadableScan(ReadableValues values) : IStoreScan
    {
        private readonly PairReader _reader = new(values.Damaged);
        private int _at = -1;

        public ReadOnlySpan<byte> Key => _reader.Key;

        public ReadOnlySpan<byte> Value => _reader.Pair;

        public bool MoveNext()
        {
            while (++_at < values._versions.Count)
            {
                if (values._isLost[_at])
                    continue;
                return _reader.TryRead(values._versions[_at]) ? true : throw Unreadable(values._versions[_at]);
            }

            return false;
        }

        public void Dispose() => _reader.Dispose();
    }

    /// <summary>Reads pairs in ascending order with one scan, which it opens again after each failure.</summary>
    private sealed class PairReader(IOrderedStore store) : IDisposable
    {
        private readonly byte[] _key = new byte[StoreKeys.RevisionKeyBytes];
        private readonly ByteWriter _looked = new();
        private IStoreScan? _scan;

        public ReadOnlySpan<byte> Key => _key;

        public ReadOnlySpan<byte> Pair => _scan is null ? _looked.WrittenSpan : _scan.Value;

        public bool TryRead(ItemRevision position)
        {
            StoreKeys.WriteRevisionKey(_key, position);
            // A scan also fails for a damaged file that only overlaps this position. A point read may not need it.
            return (TryStep() || TryLookUp()) && StoredRevisions.FaultOf(position, Pair) is null;
        }

        public void Dispose()
        {
            _scan?.Dispose();
            _scan = null;
        }

        private bool TryStep()
        {
            try
            {
                // A scan that has passed lost versions may be at a damaged block, or behind the wanted pair.
                if (_scan is not null && _scan.MoveNext() && _scan.Key.SequenceEqual(_key))
                    return true;
                Dispose();
                _scan = store.Scan(_key, [StoreKeys.RevisionTable + 1]);
                if (_scan.MoveNext() && _scan.Key.SequenceEqual(_key))
                    return true;
            }
            catch (StorageException failed) when (failed.MayBeDamage)
            {
                // The point read decides whether this pair is lost.
            }

            Dispose();
            return false;
        }

        private bool TryLookUp()
        {
            _looked.Clear();
            try
            {
                return store.TryGet(_key, _looked);
            }
            catch (StorageException failed) when (failed.MayBeDamage)
            {
                return false;
            }
        }
    }
}
