using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Where a history (one cluster's folder of the archive) comes from. A member keeps this in its own store, so that it
/// reaches the archive even if the archive is down at first.
/// </summary>
/// <param name="History">Zero in a restored store, until the new cluster has chosen its ID.</param>
/// <param name="Parent">The history that was restored, or forced into a new cluster. Zero if there is none.</param>
/// <param name="Branch">The last revision that the history shares with its parent.</param>
public sealed record ArchiveLineage(ulong History, ulong Parent, Revision Branch)
{
    private const int ParentField = 1;
    private const int BranchField = 2;
    private const int StoredBytes = 3 * sizeof(long);

    private static ReadOnlySpan<byte> StoreKey => "mlineage"u8;

    internal static ArchiveLineage Load(IOrderedStore store)
    {
        var stored = new ByteWriter(StoredBytes);
        if (!store.TryGet(StoreKey, stored) || stored.WrittenSpan is not { Length: StoredBytes } value)
            return new ArchiveLineage(0, 0, Revision.Zero);
        return new ArchiveLineage(
            BinaryPrimitives.ReadUInt64BigEndian(value),
            BinaryPrimitives.ReadUInt64BigEndian(value[8..]),
            new Revision(BinaryPrimitives.ReadInt64BigEndian(value[16..]))
        );
    }

    internal static ArchiveLineage Read(ulong history, BodyReader fields)
    {
        var lineage = new ArchiveLineage(history, 0, Revision.Zero);
        while (fields.MoveNext())
        {
            lineage = fields.Field switch
            {
                ParentField => lineage with { Parent = (ulong)fields.Number },
                BranchField => lineage with { Branch = new Revision(fields.Number) },
                _ => throw fields.Unknown(),
            };
        }

        return lineage;
    }

    /// <summary>
    /// The lineage of a store that now belongs to <paramref name="history"/>. If it belonged to another history, that
    /// one becomes the parent, up to the revision <paramref name="opened"/>.
    /// </summary>
    internal ArchiveLineage ContinuedAs(ulong history, Revision opened) =>
        History == history || History == 0
            ? this with
            {
                History = history,
            }
            : new ArchiveLineage(history, History, opened);

    internal void Put(StoreBatch batch)
    {
        Span<byte> value = stackalloc byte[StoredBytes];
        BinaryPrimitives.WriteUInt64BigEndian(value, History);
        BinaryPrimitives.WriteUInt64BigEndian(value[8..], Parent);
        BinaryPrimitives.WriteInt64BigEndian(value[16..], Branch.Value);
        batch.Put(StoreKey, value);
    }

    internal void Write(ByteWriter body)
    {
        body.WriteInt64Field(ParentField, (long)Parent);
        body.WriteInt64Field(BranchField, Branch.Value);
    }
}
