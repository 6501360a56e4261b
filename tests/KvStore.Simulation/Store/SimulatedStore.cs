using System.Buffers;
using KvStore.Platform;

namespace KvStore.Simulation;

/// <summary>
/// An ordered store in memory that tracks which batches are flushed. Reads on any thread see the last written state. A
/// simulated crash closes the store.
/// </summary>
public sealed class SimulatedStore : IOrderedStore
{
    private readonly SimulatedStoreProvider _provider;
    private readonly SimulatedStoreFiles _files;
    private readonly string _directory;
    private SortedBytes? _current;
    private bool _ended;

    internal SimulatedStore(SimulatedStoreProvider provider, SimulatedStoreFiles files, string directory)
    {
        _directory = directory;
        _provider = provider;
        _files = files;
        _current = files.Newest;
    }

    public StoreSizes Sizes => new(SortedBytes.BytesOf(Current()));

    internal Action? BeforeScanStep { get; init; }

    public void Write(StoreBatch batch)
    {
        var next = Current();
        _provider.Before(StoreCall.Write);
        MustTakeWrites();
        for (var records = batch.Read(); records.MoveNext(); )
        {
            next =
                records.Operation == StoreBatch.Operation.Put
                    ? SortedBytes.Put(next, records.Key.ToArray(), records.Value.ToArray())
                    : SortedBytes.Delete(next, records.Key);
        }

        _files.Append(next, _provider.Options.UnflushedBatchesMax);
        Volatile.Write(ref _current, next);
    }

    public bool TryGet(ReadOnlySpan<byte> key, IBufferWriter<byte> destination)
    {
        MustRead(key, key);
        if (SortedBytes.Find(Current(), key) is not { } value)
            return false;
        destination.Write(value);
        return true;
    }

    /// <summary>Refuses keys that are not in order, because RocksDB's MultiGet relies on their order.</summary>
    public bool TryGetMany(ReadOnlySpan<byte> keys, ReadOnlySpan<ValuePlace> places, Span<byte> destination)
    {
        var picture = Current();
        ReadOnlySpan<byte> previous = [];
        for (var i = 0; i < places.Length; i++)
        {
            var keyBytes = keys.Length / places.Length;
            var key = keys.Slice(i * keyBytes, keyBytes);
            if (key.SequenceCompareTo(previous) <= 0)
                throw new ArgumentException("the keys are not in ascending order", nameof(keys));
            previous = key;
            MustRead(key, key);
            if (SortedBytes.Find(picture, key) is not { } value || value.Length != places[i].Length)
                return false;
            value.CopyTo(destination[places[i].Start..]);
        }

        return true;
    }

    public IStoreScan Scan(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive)
    {
        var first = fromInclusive.ToArray();
        return new SimulatedScan(Current(), fromInclusive, toExclusive)
        {
            BeforeStep = BeforeScanStep,
            OnReached = key => MustRead(first, key),
        };
    }

    /// <summary>As the real scrub, this reports no failed read to the provider.</summary>
    public byte[]? Scrub(ReadOnlySpan<byte> position, long bytesMax)
    {
        var first = position.ToArray();
        using var scan = new SimulatedScan(Current(), position, [])
        {
            BeforeStep = BeforeScanStep,
            OnReached = key => MustScrub(first, key),
        };
        for (var bytes = 0L; scan.MoveNext(); bytes += scan.Key.Length + scan.Value.Length)
        {
            if (bytes >= bytesMax)
                return scan.Key.ToArray();
        }

        return null;
    }

    public void Flush()
    {
        _ = Current();
        _provider.Before(StoreCall.Flush);
        MustTakeWrites();
        _files.MakeDurable();
        _provider.Before(StoreCall.FlushReturning);
    }

    public void Checkpoint(string directory)
    {
        var picture = Current();
        _provider.Before(StoreCall.Checkpoint);
        _provider.AddCheckpoint(directory, picture, _files.Damage);
    }

    /// <summary>
    /// Closes the store. Unflushed writes can still be lost: the interface promises durability by <see cref="Flush"/>
    /// alone.
    /// </summary>
    public void Dispose()
    {
        if (_ended)
            return;
        End();
        _files.OpenedBy = null;
    }

    /// <summary>
    /// The process that had the store open is gone; code that still holds this object must not reach the files.
    /// </summary>
    internal void End() => _ended = true;

    private void MustRead(ReadOnlySpan<byte> first, ReadOnlySpan<byte> last)
    {
        if (FailureOfRead(first, last) is { } failure)
            throw _provider.Report(_directory, failure);
    }

    private void MustScrub(ReadOnlySpan<byte> first, ReadOnlySpan<byte> last)
    {
        if (FailureOfRead(first, last) is not { } failure)
            return;
        if (_files.Damage is { Kind: DamageKind.SlowSector })
            _provider.Options.OnSlowRead?.Invoke();
        throw failure;
    }

    private StorageException? FailureOfRead(ReadOnlySpan<byte> first, ReadOnlySpan<byte> last)
    {
        if (_provider.HidesDamage)
            return null;
        return _files.Damage is { } damage && damage.IsWithin(first, last)
            ? damage.FailureIn(_directory)
            : _provider.TakePassingError();
    }

    private void MustTakeWrites()
    {
        if (_files.Damage is { Kind: DamageKind.FailedMerge } damage)
            throw _provider.Report(_directory, damage.FailureIn(_directory));
    }

    private SortedBytes? Current()
    {
        ObjectDisposedException.ThrowIf(_ended, this);
        return Volatile.Read(ref _current);
    }
}
