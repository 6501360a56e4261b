using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Reads and writes revisions and compaction records in a store that no member is using: the source of a snapshot, or
/// the target of a restore. Not thread-safe.
/// </summary>
public static class StoredRevisions
{
    /// <summary>
    /// The highest valid revision. It leaves space for more writes than a cluster can ever make; a higher one means
    /// damage.
    /// </summary>
    public static readonly Revision RevisionMax = new(long.MaxValue / 2);

    public static ReadOnlySpan<byte> Prefix => [StoreKeys.RevisionTable];

    /// <exception cref="StorageException">
    /// The store was written by version 0.1.0, which used another layout.
    /// </exception>
    public static void RefuseFormerLayout(IOrderedStore store)
    {
        using var former = store.Scan([StoreKeys.FormerRevisionTable], [StoreKeys.FormerRevisionTable + 1]);
        if (former.MoveNext())
            throw new StorageException(
                StorageFailure.NotSupported,
                "this data was written by KvStore 0.1.0: save a snapshot with 0.1.0, then restore it with this version"
            );
    }

    /// <summary>Scans the revisions in order. Each value is the key-value pair in its wire form.</summary>
    public static IStoreScan Scan(IOrderedStore store) =>
        store.Scan([StoreKeys.RevisionTable], [StoreKeys.RevisionTable + 1]);

    /// <summary>Like <see cref="Scan"/>, with the large reads of <see cref="IOrderedStore.ScanToEnd"/>.</summary>
    public static IStoreScan ScanToEnd(IOrderedStore store) =>
        store.ScanToEnd([StoreKeys.RevisionTable], [StoreKeys.RevisionTable + 1]);

    public static ItemRevision PlaceOf(ReadOnlySpan<byte> scannedKey) => StoreKeys.ReadRevisionKey(scannedKey);

    public static bool IsPair(ReadOnlySpan<byte> storeKey) => storeKey[0] == StoreKeys.RevisionTable;

    /// <summary>The compacted revision, if this row is the record of a scheduled compaction; otherwise null.</summary>
    public static Revision? CompactionOf(ReadOnlySpan<byte> storeKey, ReadOnlySpan<byte> value) =>
        storeKey.SequenceEqual(MetaRecords.ScheduledKey)
            ? new Revision(System.Buffers.Binary.BinaryPrimitives.ReadInt64BigEndian(value))
            : null;

    /// <summary>Why <see cref="TryPut"/> would refuse a put or a tombstone; null if it would not.</summary>
    public static string? FaultOf(ItemRevision revision, ReadOnlySpan<byte> pair) =>
        Validate(revision, isTombstone: null, pair, out _, out _);

    /// <summary>True if a stored pair is a tombstone, which contains only the key.</summary>
    public static bool IsTombstone(ReadOnlySpan<byte> pair)
    {
        KeyValueWire.KeyOf(pair, out var isTombstone);
        return isTombstone;
    }

    public static ReadOnlySpan<byte> KeyOf(ReadOnlySpan<byte> pair) => pair[KeyValueWire.KeyOf(pair, out _)];

    /// <summary>Adds the current pair of a <see cref="Scan"/> to a batch, with its row of the key table.</summary>
    /// <exception cref="StorageException">The pair is invalid.</exception>
    public static void Copy(IStoreScan revisions, StoreBatch batch, ByteWriter scratch)
    {
        var position = PlaceOf(revisions.Key);
        if (TryPut(batch, position, IsTombstone(revisions.Value), revisions.Value, scratch, out _) is { } wrong)
            throw new StorageException(StorageFailure.Corrupt, $"the store is damaged at revision {position}: {wrong}");
    }

    public static (Revision Scheduled, Revision Finished) ReadCompaction(IOrderedStore store) =>
        (
            MetaRecords.ReadRevision(store, MetaRecords.ScheduledKey),
            MetaRecords.ReadRevision(store, MetaRecords.FinishedKey)
        );

    /// <summary>
    /// The store's revision, without loading its index. A store scans only forwards, so this bisects.
    /// </summary>
    public static Revision ReadCurrent(IOrderedStore store)
    {
        var reached = Math.Max(1, ReadCompaction(store).Scheduled.Value);
        var beyond = RevisionMax.Value + 1;
        Span<byte> from = stackalloc byte[StoreKeys.RevisionKeyBytes];
        while (beyond - reached > 1)
        {
            var middle = reached + ((beyond - reached) / 2);
            StoreKeys.WriteRevisionKey(from, new ItemRevision(new Revision(middle), 0));
            using var scan = store.Scan(from, [StoreKeys.RevisionTable + 1]);
            if (scan.MoveNext())
                reached = middle;
            else
                beyond = middle;
        }

        return new Revision(reached);
    }

    public static void PutCompaction(StoreBatch batch, Revision scheduled, Revision finished)
    {
        Check.That(finished <= scheduled, "the finished compaction is not above the scheduled one");
        if (scheduled > Revision.Zero)
            MetaRecords.PutRevision(batch, MetaRecords.ScheduledKey, scheduled);
        if (finished > Revision.Zero)
            MetaRecords.PutRevision(batch, MetaRecords.FinishedKey, finished);
    }

    /// <summary>The revision to which a restore bumped the store (<see cref="PutBump"/>), or zero.</summary>
    public static Revision ReadBump(IOrderedStore store) => MetaRecords.ReadRevision(store, MetaRecords.BumpKey);

    /// <summary>
    /// Records the revision that a restore has raised the store to. etcd's file has an empty record at that revision
    /// until the next bump. That record holds no data, but is part of etcd's hash.
    /// </summary>
    public static void PutBump(StoreBatch batch, Revision raisedTo) =>
        MetaRecords.PutRevision(batch, MetaRecords.BumpKey, raisedTo);

    /// <summary>
    /// Imports a revision from another store. The pair is stored unchanged, so that hashes stay equal. Returns the
    /// reason if the revision is invalid; otherwise null and the lease of the pair.
    /// </summary>
    public static string? TryPut(
        StoreBatch batch,
        ItemRevision revision,
        bool isTombstone,
        ReadOnlySpan<byte> pair,
        ByteWriter scratch,
        out LeaseId lease
    )
    {
        lease = LeaseId.None;
        if (Validate(revision, isTombstone, pair, out var key, out var record) is { } wrong)
            return wrong;
        Span<byte> revisionKey = stackalloc byte[StoreKeys.RevisionKeyBytes];
        StoreKeys.WriteRevisionKey(revisionKey, revision);
        batch.Put(revisionKey, pair);
        StoreKeys.WriteKeyKey(scratch, key, revision);
        Span<byte> metadata = stackalloc byte[KeyTableRow.BytesMax];
        batch.Put(scratch.WrittenSpan, metadata[..KeyTableRow.Write(metadata, in record)]);
        lease = new LeaseId(record.Lease);
        return null;
    }

    /// <summary>
    /// Checks that the revision table and the key table agree, one row at a time in any order. A pair and its key row
    /// give the same checksum with opposite signs, so a consistent store sums to zero. Other records give zero and no
    /// revision. False if the row cannot be read.
    /// </summary>
    public static bool TryBalance(
        ReadOnlySpan<byte> storeKey,
        ReadOnlySpan<byte> value,
        out long balance,
        out Revision revision
    )
    {
        balance = 0;
        revision = Revision.Zero;
        if (storeKey.IsEmpty || storeKey[0] is not (StoreKeys.RevisionTable or StoreKeys.KeyTable))
            return true;
        var isPair = storeKey[0] == StoreKeys.RevisionTable;
        if (storeKey.Length < StoreKeys.RevisionKeyBytes || (storeKey.Length == StoreKeys.RevisionKeyBytes) != isPair)
            return false;
        var stored = StoreKeys.ReadRevision(storeKey[^StoreKeys.RevisionBytes..]);
        ReadOnlySpan<byte> key = storeKey[1..^StoreKeys.RevisionBytes];
        Span<long> numbers = stackalloc long[6];
        revision = stored.Main;
        if (stored.Main <= Revision.Zero || stored.Main > RevisionMax || stored.Sub is < 0 or > int.MaxValue)
            return false;
        if (isPair)
        {
            if (Read(stored, value, out key, out var record) is not null)
                return false;
            numbers[0] = record.Created;
            numbers[1] = record.Version;
            numbers[2] = record.Lease;
            numbers[3] = record.StoredBytes;
        }
        else
        {
            for (var i = 0; i < 4; i++)
            {
                if (!Wire.TryReadVarint(ref value, out var number))
                    return false;
                numbers[i] = (long)number;
            }
        }

        numbers[4] = stored.Main.Value;
        numbers[5] = stored.Sub;
        var sum = Crc32C.Append(Crc32C.Of(key), System.Runtime.InteropServices.MemoryMarshal.AsBytes(numbers));
        balance = isPair ? sum : -(long)sum;
        return true;
    }

    private static string? Validate(
        ItemRevision revision,
        bool? isTombstone,
        ReadOnlySpan<byte> pair,
        out ReadOnlySpan<byte> key,
        out VersionRecord record
    )
    {
        var wrong = Read(revision, pair, out key, out record);
        if (revision.Main <= Revision.Zero || revision.Main > RevisionMax || revision.Sub is < 0 or > int.MaxValue)
            return "a revision is out of range";
        if (wrong is not null)
            return wrong;
        var hasOnlyKey = IsTombstone(pair);
        if (isTombstone == !hasOnlyKey)
            return "a revision and its pair do not agree whether the key was deleted";
        return !hasOnlyKey && (record.Version < 1 || record.Created < 1 || record.Created > record.Main)
            ? "a pair has no version"
            : null;
    }

    private static string? Read(
        ItemRevision revision,
        ReadOnlySpan<byte> pair,
        out ReadOnlySpan<byte> key,
        out VersionRecord record
    )
    {
        key = default;
        record = new VersionRecord
        {
            Main = revision.Main.Value,
            Sub = (int)revision.Sub,
            StoredBytes = pair.Length,
        };
        // etcd writes the key first, and other code here relies on this.
        var isFirst = true;
        var modified = revision.Main.Value;
        for (var rest = pair; !rest.IsEmpty; isFirst = false)
        {
            var isRead = Wire.TryReadField(ref rest, out var field, out var type, out var number, out var bytes);
            var isKeyFirst = isFirst == (field == 1);
            var hasRightType = (type == Wire.WireType.LengthDelimited) == (field is 1 or 5);
            if (!isRead || !isKeyFirst || !hasRightType || field > 6)
                return "a pair is not encoded as etcd encodes it";

            switch (field)
            {
                case 1:
                    key = bytes;
                    break;
                case 2:
                    record.Created = (long)number;
                    break;
                case 3:
                    modified = (long)number;
                    break;
                case 4:
                    record.Version = (long)number;
                    break;
                case 6:
                    record.Lease = (long)number;
                    break;
                default:
                    break;
            }
        }

        if (key.IsEmpty)
            return "a pair has no key";
        return modified != revision.Main.Value ? "a pair is stored under another revision" : null;
    }
}
