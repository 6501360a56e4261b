using System.Security.Cryptography;
using KvStore.Platform;

namespace KvStore.EtcdFormat;

/// <summary>
/// Reads a snapshot file from KvStore or etcd, or the database file of a stopped etcd, which has no hash at its end.
/// </summary>
public sealed class SnapshotSource
{
    /// <summary>
    /// A file ends with a hash if its length, minus the length of a hash, is a multiple of this number. etcd uses the
    /// same rule.
    /// </summary>
    private const int SectorBytes = 512;

    private const int ReadBytes = 1 << 20;

    private readonly IFile _file;
    private readonly string _name;

    private SnapshotSource(IFile file, string name, BoltFile pages)
    {
        _file = file;
        _name = name;
        Pages = pages;
        Buckets = pages.Buckets();
    }

    internal BoltFile Pages { get; }

    internal IReadOnlyList<BoltBucket> Buckets { get; }

    /// <summary>The size of all pages that are or were in use.</summary>
    public long TotalBytes => Pages.TotalBytes;

    public bool HasSum => _file.Length % SectorBytes == SnapshotImage.SumBytes;

    /// <summary>True if no hash, and no part of one, follows the last page, as in etcd's own database.</summary>
    public bool IsBareDatabase => _file.Length % SectorBytes == 0;

    /// <summary>
    /// Opens a snapshot, or throws <see cref="StorageException"/> if the file is not one. The caller must close the
    /// file.
    /// </summary>
    public static SnapshotSource Open(IFile file, string name) => Open(file, name, isInUse: false);

    /// <summary>
    /// Opens a database that etcd may be writing. Every record read is then committed, but later records may come from
    /// later transactions.
    /// </summary>
    internal static SnapshotSource Open(IFile file, string name, bool isInUse) =>
        new(file, name, BoltFile.Open(file, name, isInUse));

    /// <summary>Compares the file with the hash at its end. Throws if the hash is missing or does not match.</summary>
    public void CheckSum()
    {
        if (!HasSum)
            throw new StorageException(StorageFailure.Corrupt, "snapshot missing hash but --skip-hash-check=false");
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var buffer = new byte[ReadBytes];
        var end = _file.Length - SnapshotImage.SumBytes;
        for (var at = 0L; at < end; )
        {
            var read = _file.ReadAt(at, buffer.AsSpan(0, (int)Math.Min(ReadBytes, end - at)));
            if (read == 0)
                throw new StorageException(
                    StorageFailure.Corrupt,
                    $"{_name}: the file ended unexpectedly at byte {at}"
                );
            hash.AppendData(buffer, 0, read);
            at += read;
        }

        var expected = new byte[SnapshotImage.SumBytes];
        _file.ReadAt(end, expected);
        var found = hash.GetHashAndReset();
        if (!found.AsSpan().SequenceEqual(expected))
        {
            // The message has the same format as etcd's.
            throw new StorageException(
                StorageFailure.Corrupt,
                $"expected sha256 [{string.Join(' ', expected)}], got [{string.Join(' ', found)}]"
            );
        }
    }
}
