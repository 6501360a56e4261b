using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.RocksDb;

/// <summary>
/// Finds the damage in a manifest that makes RocksDB 11 hang while it opens a store (D10). One flipped bit can give a
/// record the type of a recycled log, and RocksDB then reads that record again and again, before it looks at the
/// checksum.
/// </summary>
/// <remarks>
/// The file has blocks of 32 KiB, and no record crosses one. A record is a checksum (4 bytes), a length (2), a type (1)
/// and the data; see db/log_format.h. RocksDB itself finds all other damage.
/// </remarks>
internal static class ManifestCheck
{
    private const int BlockBytes = 32 << 10;
    private const int HeaderBytes = 7;
    private const int LengthAt = 4;
    private const int TypeAt = 6;

    /// <summary>
    /// The highest valid record type: 1 is a whole record, 2 to 4 are first, middle and last parts, and 0 is unused
    /// space.
    /// </summary>
    private const int TypeMax = 4;

    public static void Run(string path)
    {
        using var file = new FileStream(
            path,
            FileMode.Open,
            FileAccess.Read,
            FileShare.ReadWrite | FileShare.Delete,
            bufferSize: 0
        );
        var block = new byte[BlockBytes];
        while (file.ReadAtLeast(block, BlockBytes, throwOnEndOfStream: false) is > 0 and var read)
        {
            for (
                var at = 0;
                at + HeaderBytes <= read;
                at += HeaderBytes + BinaryPrimitives.ReadUInt16LittleEndian(block.AsSpan(at + LengthAt))
            )
            {
                // A loss of power can leave zeros before later bytes. RocksDB skips the rest of such a block.
                if (block.AsSpan(at + LengthAt, HeaderBytes - LengthAt).IndexOfAnyExcept((byte)0) < 0)
                    break;
                if (block[at + TypeAt] > TypeMax)
                    throw new StorageException(
                        StorageFailure.Corrupt,
                        $"{PinnedDirectories.WithNames(path)} is damaged: invalid record at offset {file.Position - read + at}"
                    );
            }
        }
    }
}
