using Google.Protobuf;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Reads a store's metadata, and encodes its records as key length, key, value length, value. Lengths are varints.
/// </summary>
internal static class SnapshotContents
{
    /// <summary>
    /// The last entry in the store, and the membership after it. Read from the same copy that is sent (C9).
    /// </summary>
    public static SnapshotMetadata ReadMetadata(IOrderedStore store)
    {
        var (index, term) = MetaRecords.ReadConsistent(store);
        return new SnapshotMetadata(index, term, ReadMembership(store));
    }

    public static Membership ReadMembership(IOrderedStore store) =>
        MembershipCodec.MembershipOf(MemberTable.Load(store));

    /// <summary>
    /// Checks a received store: it must have these members, and a start of the member must be able to read every
    /// record. The keys themselves are checked elsewhere.
    /// </summary>
    public static bool IsReadable(IOrderedStore store, Membership members)
    {
        try
        {
            StoredRevisions.RefuseFormerLayout(store);
            var (scheduled, finished) = StoredRevisions.ReadCompaction(store);
            return finished <= scheduled && StateTables.AreReadable(store) && ReadMembership(store).Equals(members);
        }
        catch (Exception unreadable)
            when (unreadable
                    is InvariantBrokenException
                        or InvalidProtocolBufferException
                        or ArgumentException
                        or OverflowException
                        or StorageException { Failure: StorageFailure.Corrupt }
            )
        {
            return false;
        }
    }

    public static void Append(ByteWriter records, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        records.WriteVarint((ulong)key.Length);
        records.Write(key);
        records.WriteVarint((ulong)value.Length);
        records.Write(value);
    }

    /// <summary>
    /// Removes and returns the first record. If it is incomplete, returns false and leaves <paramref name="records"/>
    /// unchanged.
    /// </summary>
    public static bool TryTake(ref ReadOnlySpan<byte> records, out ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        value = default;
        var rest = records;
        if (!TryTakeOne(ref rest, out key) || !TryTakeOne(ref rest, out value))
            return false;
        records = rest;
        return true;
    }

    private static bool TryTakeOne(scoped ref ReadOnlySpan<byte> records, out ReadOnlySpan<byte> bytes)
    {
        bytes = default;
        if (!Wire.TryReadVarint(ref records, out var length) || length > (ulong)records.Length)
            return false;
        bytes = records[..(int)length];
        records = records[(int)length..];
        return true;
    }
}
