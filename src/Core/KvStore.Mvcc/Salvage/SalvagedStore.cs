using System.Buffers;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Shows a stopped member's store for reading, with a substitute for the scans of one damaged table. It does not own
/// the store. One thread.
/// </summary>
public abstract class SalvagedStore : IOrderedStore
{
    private readonly byte _table;

    private protected SalvagedStore(IOrderedStore damaged, byte table) => (Damaged, _table) = (damaged, table);

    public StoreSizes Sizes => Damaged.Sizes;

    private protected IOrderedStore Damaged { get; }

    public virtual bool TryGet(ReadOnlySpan<byte> key, IBufferWriter<byte> destination) =>
        Damaged.TryGet(key, destination);

    /// <summary>A scan must stay within one table, and cover all of the damaged table or none of it.</summary>
    public IStoreScan Scan(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive)
    {
        if (fromInclusive is not [var table, ..] || table != _table)
            return Damaged.Scan(fromInclusive, toExclusive);
        Check.That(
            fromInclusive.Length == 1 && toExclusive.SequenceEqual([(byte)(table + 1)]),
            "a damaged table is scanned as a whole"
        );
        return ScanTable();
    }

    public void Write(StoreBatch batch) => throw ReadOnly();

    public void Flush() => throw ReadOnly();

    public void Checkpoint(string directory) => throw ReadOnly();

    public void Dispose() => GC.SuppressFinalize(this);

    private protected abstract IStoreScan ScanTable();

    private static StorageException ReadOnly() => new(StorageFailure.NotSupported, "a damaged store is only read");
}
