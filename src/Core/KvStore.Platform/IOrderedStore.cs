using System.Buffers;

namespace KvStore.Platform;

/// <summary>
/// A map from bytes to bytes, in lexicographic order. One writer at a time; reads from any thread at any time.
/// </summary>
/// <remarks>
/// <see cref="Write"/> is atomic and visible at once, but durable only after a later <see cref="Flush"/> has returned.
/// A crash may lose the last batches, never one from the middle. Every failure is a <see cref="StorageException"/>.
/// </remarks>
public interface IOrderedStore : IDisposable
{
    void Write(StoreBatch batch);

    /// <summary>
    /// Fills a new store with less work than <see cref="Write"/>. The batch has only puts, of keys that the store has
    /// never had, in ascending order across all such calls. Any part of them may be invisible until the same thread
    /// calls <see cref="Flush"/>, which no other thread may do meanwhile. After a failure, the store must be discarded.
    /// </summary>
    void WriteSorted(StoreBatch batch) => Write(batch);

    /// <summary>
    /// Appends the value of a key to <paramref name="destination"/>. If the key does not exist, returns false and
    /// appends nothing.
    /// </summary>
    bool TryGet(ReadOnlySpan<byte> key, IBufferWriter<byte> destination);

    /// <summary>
    /// Like <see cref="TryGet"/>, but never waits for the disk. False does not mean that the key is missing, and an
    /// empty value may return false.
    /// </summary>
    bool TryGetFromMemory(ReadOnlySpan<byte> key, IBufferWriter<byte> destination) => TryGet(key, destination);

    /// <summary>
    /// Copies the values of many keys, whose lengths the caller knows. The store may assume that they are not read
    /// again soon. False if a key does not exist or its value has another length; the places then hold any bytes.
    /// </summary>
    /// <param name="keys">One key for each place, all of the same length, back to back, in ascending order.</param>
    /// <param name="places">The part of <paramref name="destination"/> for the value of each key.</param>
    /// <param name="destination">The buffer. Its bytes outside of the places do not change.</param>
    bool TryGetMany(ReadOnlySpan<byte> keys, ReadOnlySpan<ValuePlace> places, Span<byte> destination)
    {
        var value = new ArrayBufferWriter<byte>();
        for (var i = 0; i < places.Length; i++)
        {
            var keyBytes = keys.Length / places.Length;
            value.ResetWrittenCount();
            if (!TryGet(keys.Slice(i * keyBytes, keyBytes), value) || value.WrittenCount != places[i].Length)
                return false;
            value.WrittenSpan.CopyTo(destination[places[i].Start..]);
        }

        return true;
    }

    /// <summary>
    /// A cursor over [from, to) in ascending order, on the state of the store at this call. An empty
    /// <paramref name="toExclusive"/> means no upper bound.
    /// </summary>
    IStoreScan Scan(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive);

    /// <summary>
    /// Like <see cref="Scan"/>, for a caller that reads the range to its end: the store may read larger parts of its
    /// files at once.
    /// </summary>
    IStoreScan ScanToEnd(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive) =>
        Scan(fromInclusive, toExclusive);

    /// <summary>
    /// Like <see cref="Scan"/>, for reading all of a large table: the store may read ahead on a thread of its own.
    /// </summary>
    IStoreScan ScanAhead(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive) =>
        Scan(fromInclusive, toExclusive);

    /// <summary>
    /// Reads about this many bytes of the store from the disk, past all caches, and throws if they are damaged. Returns
    /// the position for the next call, or null at the end. The first position is empty, and any bytes are a valid one.
    /// </summary>
    byte[]? Scrub(ReadOnlySpan<byte> position, long bytesMax)
    {
        // The default suits stores that have no caches, and no data that a scan skips.
        using var scan = Scan(position, []);
        for (var bytes = 0L; scan.MoveNext(); bytes += scan.Key.Length + scan.Value.Length)
        {
            if (bytes >= bytesMax)
                return scan.Key.ToArray();
        }

        return null;
    }

    /// <summary>
    /// Makes every batch written before this call durable. May take long; other calls continue meanwhile.
    /// </summary>
    void Flush();

    /// <summary>
    /// Writes a complete, consistent copy of the store (with hard links where possible) to a directory that must not
    /// exist yet.
    /// </summary>
    void Checkpoint(string directory);

    /// <summary>
    /// Rewrites the files without overwritten and removed data, and waits until the old files are gone, which may take
    /// minutes; other calls continue. Fails without disk space for a second copy. Ends early when the store is closed.
    /// Any thread.
    /// </summary>
    void Merge()
    {
        // The default does nothing, which suits stores that keep no removed data.
    }

    /// <summary>An estimate of the bytes on disk and in memory tables.</summary>
    StoreSizes Sizes { get; }

    /// <summary>The default suits stores that do no work in the background.</summary>
    StoreBacklog Backlog => default;

    /// <summary>
    /// The rate to which new writes should be held, so that the store's background work catches up before the store
    /// must delay its writer. Null while that work keeps up. Only the store's writer may ask the store.
    /// </summary>
    long? BytesPerSecondMax => null;
}

/// <summary>
/// Opens and removes stores by directory, so that a new snapshot can be opened next to the store that it replaces.
/// </summary>
public interface IOrderedStoreProvider
{
    /// <summary>Opens the store in a directory, or creates an empty one.</summary>
    IOrderedStore Open(string directory);

    /// <summary>
    /// Like <see cref="Open"/>, but a new store gets the format of the store in the directory <paramref name="model"/>,
    /// if there is one. Every release that reads the model then reads its replacement, too.
    /// </summary>
    IOrderedStore OpenLike(string directory, string model) => Open(directory);

    /// <summary>
    /// Opens the store in a directory without changing, creating or locking any file. Null if there is no store, or its
    /// creation was never finished. The default suits providers whose <see cref="Open"/> changes nothing.
    /// </summary>
    IOrderedStore? OpenForReading(string directory) => Open(directory);

    /// <summary>The path of the file that lists the files of a store, for messages about damage.</summary>
    string ManifestOf(string directory) => directory;

    /// <summary>The path of a damaged table that the store's own errors may fail to name, or null.</summary>
    string? FindMalformedTable(string directory) => null;

    /// <summary>An estimate of the disk space of a store, which may be damaged. Zero if it is unknown.</summary>
    long BytesOf(string directory) => 0;

    /// <summary>Removes a store and its directory. The store must be closed.</summary>
    void Destroy(string directory);
}

/// <summary>
/// A cursor over a consistent view of the store. One thread. The spans are valid until the next move.
/// </summary>
public interface IStoreScan : IDisposable
{
    /// <summary>Moves to the next pair (first call: the first pair). False at the end.</summary>
    bool MoveNext();

    ReadOnlySpan<byte> Key { get; }

    ReadOnlySpan<byte> Value { get; }
}

/// <summary>The part of a buffer that receives one value, in bytes.</summary>
public readonly record struct ValuePlace(int Start, int Length);

/// <summary>
/// An estimate in bytes: all files of the store, including overwritten and deleted data that is not merged yet.
/// </summary>
public readonly record struct StoreSizes(long TotalBytes)
{
    /// <summary>Whether the values have files of their own (ADR 0080).</summary>
    public bool IsSplit { get; init; }

    /// <summary>The part of the files that deleted values take. Only a split store counts it.</summary>
    public long DeadBytes { get; init; }
}

/// <summary>The work that a store has yet to do in the background.</summary>
/// <param name="TablesToFlush">Full memory tables that are not on disk yet.</param>
/// <param name="TablesToMerge">Flushed tables that are not merged yet.</param>
/// <param name="BytesToMerge">An estimate of what the merges that are due will write.</param>
/// <param name="WriteDelay">How long writes have waited for such work since the store was opened.</param>
public readonly record struct StoreBacklog(
    long TablesToFlush,
    long TablesToMerge,
    long BytesToMerge,
    TimeSpan WriteDelay
);
