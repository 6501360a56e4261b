using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// The origin of a history (one cluster's archive folder), kept in the member's store in case the archive is down at
/// first. The parent, if not zero, is the history from which this cluster was restored or forced (--force-new-cluster);
/// <paramref name="Branch"/> is their last shared revision. <paramref name="History"/> is zero until a restored cluster
/// has chosen its ID. A snapshot does not name its history, so a cluster that was restored from one has only a branch.
/// </summary>
public sealed record ArchiveLineage(ulong History, ulong Parent, Revision Branch)
{
    private const int ParentField = 1;
    private const int BranchField = 2;
    private const int StoredBytes = 3 * sizeof(long);

    /// <summary>True if an operator chose the data that this history began with, by a restore or a recovery.</summary>
    public bool IsRestored => Branch > Revision.Zero;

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
    /// The lineage of a store that now belongs to <paramref name="history"/> (an archive folder). If the store belonged
    /// to another history, that one becomes the parent, and <paramref name="opened"/> is their last shared revision.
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
