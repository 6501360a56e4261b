using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// An ID in the member's store that is valid for one history (archive folder) only, so that a cluster made by a restore
/// or --force-new-cluster ignores inherited IDs.
/// </summary>
internal sealed record HistoryNote(ulong History, ulong Id)
{
    private const int StoredBytes = 2 * sizeof(ulong);

    public static HistoryNote? Load(IOrderedStore store, ReadOnlySpan<byte> key)
    {
        var stored = new ByteWriter(StoredBytes);
        return store.TryGet(key, stored) && stored.WrittenSpan is { Length: StoredBytes } value
            ? new HistoryNote(
                BinaryPrimitives.ReadUInt64BigEndian(value),
                BinaryPrimitives.ReadUInt64BigEndian(value[sizeof(ulong)..])
            )
            : null;
    }

    public void Put(StoreBatch batch, ReadOnlySpan<byte> key)
    {
        Span<byte> value = stackalloc byte[StoredBytes];
        BinaryPrimitives.WriteUInt64BigEndian(value, History);
        BinaryPrimitives.WriteUInt64BigEndian(value[sizeof(ulong)..], Id);
        batch.Put(key, value);
    }
}
