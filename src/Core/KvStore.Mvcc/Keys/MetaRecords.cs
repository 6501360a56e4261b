using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// The records of the meta table (prefix <c>m</c>) that Mvcc reads at startup. Numbers are 8 bytes big-endian.
/// <c>mconsistent</c>: index and term of the last applied entry. <c>mscheduled</c>, <c>mfinished</c>: revisions of
/// compactions. <c>mbump</c>: the revision that a restore raised the store to.
/// </summary>
public static class MetaRecords
{
    public static ReadOnlySpan<byte> ConsistentKey => "mconsistent"u8;

    internal static ReadOnlySpan<byte> ScheduledKey => "mscheduled"u8;

    internal static ReadOnlySpan<byte> FinishedKey => "mfinished"u8;

    internal static ReadOnlySpan<byte> BumpKey => "mbump"u8;

    /// <summary>
    /// Stores the index and term of the last applied entry, in the same batch as the entry's data (M1).
    /// </summary>
    public static void PutConsistent(StoreBatch batch, LogIndex index, Term term)
    {
        Span<byte> value = stackalloc byte[16];
        BinaryPrimitives.WriteUInt64BigEndian(value, index.Value);
        BinaryPrimitives.WriteUInt64BigEndian(value[8..], term.Value);
        batch.Put(ConsistentKey, value);
    }

    /// <summary>Reads the index and term of the last applied entry; zero if the store has none.</summary>
    public static (LogIndex Index, Term Term) ReadConsistent(IOrderedStore store)
    {
        var value = new ByteWriter(16);
        if (!store.TryGet(ConsistentKey, value))
            return default;
        Check.That(value.WrittenCount == 16, "the consistent index is stored with its term");
        return (
            new LogIndex(BinaryPrimitives.ReadUInt64BigEndian(value.WrittenSpan)),
            new Term(BinaryPrimitives.ReadUInt64BigEndian(value.WrittenSpan[8..]))
        );
    }

    internal static void PutRevision(StoreBatch batch, ReadOnlySpan<byte> key, Revision revision)
    {
        Span<byte> value = stackalloc byte[8];
        BinaryPrimitives.WriteInt64BigEndian(value, revision.Value);
        batch.Put(key, value);
    }

    internal static Revision ReadRevision(IOrderedStore store, ReadOnlySpan<byte> key)
    {
        var value = new ByteWriter(8);
        if (!store.TryGet(key, value))
            return Revision.Zero;
        Check.That(value.WrittenCount == 8, "a revision is stored in eight bytes");
        return new Revision(BinaryPrimitives.ReadInt64BigEndian(value.WrittenSpan));
    }
}
