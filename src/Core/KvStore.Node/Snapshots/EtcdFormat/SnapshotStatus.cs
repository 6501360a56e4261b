using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>The result of `snapshot status` for a file, computed like in etcd.</summary>
/// <param name="Hash">The CRC-32C of all bucket names and records, in order.</param>
/// <param name="Revision">The revision of the last stored change, or of the compaction if that is higher.</param>
/// <param name="TotalKeys">The number of keys that exist at that revision, as since etcd 3.6.</param>
/// <param name="TotalBytes">The size in bytes of all pages that are or were in use.</param>
/// <param name="Version">The storage version. Empty if the file has none, such as a file from etcd 3.5.</param>
public sealed record SnapshotStatus(uint Hash, Revision Revision, long TotalKeys, long TotalBytes, string Version)
{
    public static SnapshotStatus Of(SnapshotSource source)
    {
        var hash = 0u;
        var revision = Revision.Zero;
        var compacted = Revision.Zero;
        var keys = new HashSet<UInt128>();
        var version = "";
        foreach (var bucket in source.Buckets)
        {
            hash = Crc32C.Append(hash, bucket.NameBytes.Span);
            for (var cursor = source.Pages.Scan(bucket); cursor.MoveNext(); )
            {
                hash = Crc32C.Append(Crc32C.Append(hash, cursor.Key), cursor.Value);
                if (bucket.Name == EtcdFile.Keys)
                    revision = Replay(cursor, keys);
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
            keys.Count,
            source.TotalBytes,
            version
        );
    }

    /// <summary>
    /// Adds the record's key to the set of live keys, or removes it, and returns its revision. The set holds digests,
    /// so that long keys need no more memory.
    /// </summary>
    private static Revision Replay(BoltCursor record, HashSet<UInt128> keys)
    {
        if (!EtcdFile.TryReadRevision(record.Key, out var revision, out var isTombstone))
            throw new StorageException(
                StorageFailure.Corrupt,
                "a record in the bucket of keys has an invalid revision"
            );
        var key = SnapshotKeys.KeyOf(record.Value);
        Span<byte> digest = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(key, digest);
        if (isTombstone)
            keys.Remove(BinaryPrimitives.ReadUInt128LittleEndian(digest));
        else if (!key.IsEmpty)
            keys.Add(BinaryPrimitives.ReadUInt128LittleEndian(digest));
        return revision.Main;
    }
}
