using System.Text;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.EtcdFormat;

/// <summary>The result of `snapshot status` for a file, computed like in etcd.</summary>
/// <param name="Hash">The CRC-32C of all bucket names and records, in order.</param>
/// <param name="Revision">The revision of the last stored change, or of the compaction if that is higher.</param>
/// <param name="TotalKeys">The number of keys that exist at that revision, as since etcd 3.6.</param>
/// <param name="TotalBytes">The size in bytes of all pages that are or were in use.</param>
/// <param name="Version">The storage version. Empty if the file has none, such as a file from etcd 3.5.</param>
public sealed record SnapshotStatus(uint Hash, Revision Revision, long TotalKeys, long TotalBytes, string Version)
{
    public static SnapshotStatus Of(SnapshotSource source) => Of(source, new KeyCountOptions());

    public static SnapshotStatus Of(SnapshotSource source, KeyCountOptions options)
    {
        using var keys = new LiveKeyCounter(options);
        var status = Read(source, keys);
        return status with { TotalKeys = keys.Count(ChangesOf(source)) };
    }

    /// <summary>The hash and the revision alone, which need only one pass and no temporary file.</summary>
    public static (uint Hash, Revision Revision) IdentityOf(SnapshotSource source)
    {
        var status = Read(source, keys: null);
        return (status.Hash, status.Revision);
    }

    /// <summary>Reads all but the number of keys, and gives each change of a key to the counter.</summary>
    private static SnapshotStatus Read(SnapshotSource source, LiveKeyCounter? keys)
    {
        var hash = 0u;
        var revision = Revision.Zero;
        var compacted = Revision.Zero;
        var version = "";
        foreach (var bucket in source.Buckets)
        {
            hash = Crc32C.Append(hash, bucket.NameBytes.Span);
            for (var cursor = source.Pages.Scan(bucket); cursor.MoveNext(); )
            {
                hash = Crc32C.Append(Crc32C.Append(hash, cursor.Key), cursor.Value);
                if (bucket.Name == EtcdFile.Keys)
                    revision = AddChange(cursor, keys);
                else if (bucket.Name == EtcdFile.Meta && cursor.Key.SequenceEqual(EtcdFile.StorageVersionKey))
                    version = Encoding.UTF8.GetString(cursor.Value);
                else if (bucket.Name == EtcdFile.Meta && cursor.Key.SequenceEqual(EtcdFile.ScheduledKey))
                    compacted = EtcdFile.TryReadRevision(cursor.Value, out var scheduled, out _)
                        ? scheduled.Main
                        : Revision.Zero;
            }
        }

        // Use the compacted revision if it is higher: after a restore with --bump-revision, no key has the store's
        // revision until the next write.
        return new SnapshotStatus(
            hash,
            compacted > revision ? compacted : revision,
            TotalKeys: 0,
            source.TotalBytes,
            version
        );
    }

    private static Revision AddChange(BoltCursor record, LiveKeyCounter? keys)
    {
        var revision = RevisionOf(record, out _);
        if (keys is not null && ChangeOf(record) is { } change)
            keys.Add(change);
        return revision;
    }

    private static IEnumerable<KeyChange> ChangesOf(SnapshotSource source)
    {
        var cursor = EtcdFile.Find(source.Buckets, EtcdFile.Keys) is { } bucket ? source.Pages.Scan(bucket) : null;
        while (cursor?.MoveNext() == true)
        {
            if (ChangeOf(cursor) is { } change)
                yield return change;
        }
    }

    private static KeyChange? ChangeOf(BoltCursor record)
    {
        RevisionOf(record, out var isTombstone);
        var key = SnapshotKeys.KeyOf(record.Value);
        return key.IsEmpty ? null : new KeyChange(key, isTombstone);
    }

    private static Revision RevisionOf(BoltCursor record, out bool isTombstone) =>
        EtcdFile.TryReadRevision(record.Key, out var revision, out isTombstone)
            ? revision.Main
            : throw new StorageException(
                StorageFailure.Corrupt,
                "a record in the bucket of keys has an invalid revision"
            );
}
