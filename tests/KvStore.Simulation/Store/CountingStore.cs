using KvStore.Platform;

namespace KvStore.Simulation;

/// <summary>Counts the reads of another store.</summary>
public sealed class CountingStore(IOrderedStore inner) : IOrderedStore
{
    public int Scans { get; private set; }

    public int OpenScans { get; private set; }

    public int Gets { get; private set; }

    /// <summary>The number of keys in each call of <see cref="TryGetMany"/>.</summary>
    public List<int> Batches { get; } = [];

    public StoreSizes Sizes => inner.Sizes;

    public void Reset()
    {
        Scans = 0;
        Gets = 0;
        Batches.Clear();
    }

    public void Write(StoreBatch batch) => inner.Write(batch);

    public bool TryGet(ReadOnlySpan<byte> key, System.Buffers.IBufferWriter<byte> destination)
    {
        Gets++;
        return inner.TryGet(key, destination);
    }

    public bool TryGetMany(ReadOnlySpan<byte> keys, ReadOnlySpan<ValuePlace> places, Span<byte> destination)
    {
        Batches.Add(places.Length);
        return inner.TryGetMany(keys, places, destination);
    }

    public IStoreScan Scan(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive)
    {
        Scans++;
        OpenScans++;
        return new CountedScan(inner.Scan(fromInclusive, toExclusive), () => OpenScans--);
    }

    public void Flush() => inner.Flush();

    public void Checkpoint(string directory) => inner.Checkpoint(directory);

    public void Dispose() => inner.Dispose();

    private sealed class CountedScan(IStoreScan inner, Action onEnd) : IStoreScan
    {
        public ReadOnlySpan<byte> Key => inner.Key;

        public ReadOnlySpan<byte> Value => inner.Value;

        public bool MoveNext() => inner.MoveNext();

        public void Dispose()
        {
            inner.Dispose();
            onEnd();
        }
    }
}
