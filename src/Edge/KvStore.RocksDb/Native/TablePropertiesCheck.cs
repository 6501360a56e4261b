using System.Buffers.Binary;
using System.Text;

namespace KvStore.RocksDb;

/// <summary>
/// Finds a table file whose block of properties is malformed. RocksDB parses that block before it looks at the
/// checksum, and its error then names no file (table/meta_blocks.cc).
/// </summary>
/// <remarks>
/// The footer begins with a checksum type and the place of the meta index, which has the place of the properties. A
/// place is an offset and a length. A block has entries, then 4 bytes for each restart point, then their count. An
/// entry is the bytes shared with the previous key, the lengths of the rest and of the value, that rest and the value.
/// Places and lengths are varints; see table/format.h and table/block_based/block_builder.cc.
/// </remarks>
internal static class TablePropertiesCheck
{
    private const int FooterBytes = 53;

    /// <summary>Both blocks have about a kilobyte, so a larger length is damage.</summary>
    private const int BlockBytesMax = 1 << 20;

    /// <summary>The name of the first such file in a store's directory, or null.</summary>
    public static string? FindMalformed(string directory)
    {
        try
        {
            return Path.GetFileName(Directory.EnumerateFiles(directory, "*.sst").FirstOrDefault(IsMalformed));
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException or NotSupportedException)
        {
            // RocksDB's own error names a file that cannot be read.
            return null;
        }
    }

    private static bool IsMalformed(string path)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        // RocksDB itself names a table without a valid footer. An unfinished table has none either, and is no damage.
        if (file.Length < FooterBytes)
            return false;
        var footer = new byte[FooterBytes];
        file.Position = file.Length - FooterBytes;
        file.ReadExactly(footer);
        if (TryReadBlock(file, footer[1..]) is not { } index || !index.TryGetValue("rocksdb.properties", out var place))
            return false;
        return TryReadBlock(file, place) is null;
    }

    /// <summary>The entries of the block at a place. Null if they are malformed or out of order.</summary>
    private static Dictionary<string, byte[]>? TryReadBlock(FileStream file, byte[] place)
    {
        try
        {
            using var numbers = new BinaryReader(new MemoryStream(place));
            file.Position = numbers.Read7BitEncodedInt64();
            var block = new byte[Math.Clamp(numbers.Read7BitEncodedInt64(), 0, BlockBytesMax)];
            file.ReadExactly(block);
            var restarts = BinaryPrimitives.ReadInt32LittleEndian(block.AsSpan(^sizeof(int)..));
            return TryParse(block[..^checked((restarts + 1) * sizeof(int))]);
        }
        catch (Exception malformed)
            when (malformed is ArgumentException or EndOfStreamException or FormatException or OverflowException)
        {
            return null;
        }
    }

    private static Dictionary<string, byte[]>? TryParse(byte[] entries)
    {
        using var reader = new BinaryReader(new MemoryStream(entries));
        var parsed = new Dictionary<string, byte[]>(StringComparer.Ordinal);
        var previous = "";
        while (reader.BaseStream.Position < entries.Length)
        {
            var shared = reader.Read7BitEncodedInt();
            var restBytes = reader.Read7BitEncodedInt();
            var valueBytes = reader.Read7BitEncodedInt();
            if ((long)restBytes + valueBytes > entries.Length - reader.BaseStream.Position)
                return null;
            var key = previous[..shared] + Encoding.Latin1.GetString(reader.ReadBytes(restBytes));
            if (string.CompareOrdinal(key, previous) <= 0)
                return null;
            parsed[key] = reader.ReadBytes(valueBytes);
            previous = key;
        }

        return parsed;
    }
}
