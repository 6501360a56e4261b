using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>
/// The uncompressed size of each row in one file of values. A file never changes, so it is read only once. A row takes
/// about four bytes here, as three varints: the distance from the previous main revision, the sub revision, and the
/// size.
/// </summary>
internal sealed class ValueSizes
{
    /// <summary>
    /// About what RocksDB adds to a key and its value: a sequence number, lengths, and a part of the index.
    /// </summary>
    private const int RowOverheadBytes = 16;

    private readonly byte[] _rows;

    private ValueSizes(byte[] rows, long totalBytes) => (_rows, TotalBytes) = (rows, totalBytes);

    public long TotalBytes { get; }

    public static ValueSizes Read(IStoreScan file, CancellationToken closing)
    {
        using var rows = new MemoryStream();
        using var writer = new BinaryWriter(rows);
        var totalBytes = 0L;
        var previousMain = 0UL;
        while (file.MoveNext())
        {
            closing.ThrowIfCancellationRequested();
            var bytes = file.Key.Length + file.Value.Length + RowOverheadBytes;
            totalBytes += bytes;
            if (!RevisionKey.TryRead(file.Key, out var revision))
                continue;
            var main = (ulong)(revision >> 64);
            writer.Write7BitEncodedInt64((long)(main - previousMain));
            writer.Write7BitEncodedInt64((long)(ulong)revision);
            writer.Write7BitEncodedInt(bytes);
            previousMain = main;
        }

        return new ValueSizes(rows.ToArray(), totalBytes);
    }

    /// <summary>The total size of the rows that these words mark.</summary>
    public long BytesOf(IEnumerable<MarkWord> marks)
    {
        var bitsByGroup = marks.ToDictionary(static word => word.Group, static word => word.Bits);
        using var rows = new MemoryStream(_rows);
        using var reader = new BinaryReader(rows);
        var markedBytes = 0L;
        var main = 0UL;
        while (rows.Position < _rows.Length)
        {
            main += (ulong)reader.Read7BitEncodedInt64();
            var sub = (ulong)reader.Read7BitEncodedInt64();
            var bytes = reader.Read7BitEncodedInt();
            var row = MarkWord.Of(new UInt128(main, sub));
            if ((bitsByGroup.GetValueOrDefault(row.Group) & row.Bits) != 0)
                markedBytes += bytes;
        }

        return markedBytes;
    }
}
