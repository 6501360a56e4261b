using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.EtcdFormat.Tests;

public sealed class BoltTests
{
    /// <summary>
    /// The random buckets have from zero to thousands of keys, and some records are larger than a page.
    /// </summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    [Trait("Tier", "e2e")]
    public void Buckets_Written_AreReadBack(ulong seed)
    {
        var prng = new Prng(seed);
        var expected = new SortedDictionary<string, SortedDictionary<string, byte[]>>(StringComparer.Ordinal)
        {
            ["empty"] = [],
            ["large"] = Records(prng, 40, keyBytesMax: 3000, valueBytesMax: 20_000),
            ["many"] = Records(prng, 20_000, keyBytesMax: 40, valueBytesMax: 60),
            ["one"] = Records(prng, 1, keyBytesMax: 10, valueBytesMax: 10),
            ["wide"] = Records(prng, 300, keyBytesMax: 6000, valueBytesMax: 10),
        };
        var file = BoltFile.Open(new MemoryFile(Write(expected)), "test", isInUse: false);
        file.Buckets().Select(bucket => bucket.Name).Should().Equal(expected.Keys);
        foreach (var bucket in file.Buckets())
        {
            var left = expected[bucket.Name].GetEnumerator();
            for (var cursor = file.Scan(bucket); cursor.MoveNext(); )
            {
                left.MoveNext().Should().BeTrue();
                System.Text.Encoding.Latin1.GetString(cursor.Key).Should().Be(left.Current.Key);
                cursor.Value.ToArray().Should().Equal(left.Current.Value);
            }

            left.MoveNext().Should().BeFalse();
        }
    }

    [Theory]
    [InlineData(100)]
    [InlineData(1400)]
    [InlineData(2050)]
    [InlineData(4100)]
    [InlineData(10_000)]
    public void File_WithValuesOfAnySize_IsLittleLargerThanItsRecords(int valueBytes)
    {
        const int KeyBytes = 17;
        var records = new SortedDictionary<string, byte[]>(StringComparer.Ordinal);
        while (records.Count * valueBytes < 1_000_000)
            records[$"{records.Count:d17}"] = new byte[valueBytes];
        var recordBytes = records.Count * (BoltFormat.ElementBytes + KeyBytes + valueBytes);

        var file = Write(new(StringComparer.Ordinal) { ["key"] = records });

        ((double)file.Length / recordBytes).Should().BeLessThan(1.1);
    }

    /// <summary>
    /// bbolt panics if a deletion shrinks a page that has no sibling. Each record here fills a leaf, and four keys fill
    /// a branch page.
    /// </summary>
    [Fact]
    public void BranchPages_WithAnyNumberOfLeaves_HaveAtLeastTwoChildren()
    {
        var records = new SortedDictionary<string, byte[]>(StringComparer.Ordinal);
        while (records.Count < 25)
        {
            records[$"{records.Count:d2}".PadRight(1000)] = new byte[3000];

            var bytes = Write(new(StringComparer.Ordinal) { ["key"] = records });

            ChildrenOfBranches(bytes).Should().NotContain(1, $"the bucket has {records.Count} leaves");
            var file = BoltFile.Open(new MemoryFile(bytes), "test", isInUse: false);
            var read = new List<string>();
            for (var cursor = file.Scan(file.Buckets()[0]); cursor.MoveNext(); )
                read.Add(System.Text.Encoding.Latin1.GetString(cursor.Key));
            read.Should().Equal(records.Keys);
        }
    }

    /// <summary>
    /// Simulates a bbolt file that is written while it is read. Each transaction moves the same records to other pages,
    /// so the page numbers that the reader holds become invalid.
    /// </summary>
    [Theory]
    [InlineData(60)]
    [InlineData(101)]
    public void File_ThatIsInUse_GivesEachRecordOnce(int readsOfATransaction)
    {
        var prng = new Prng(1);
        var records = Records(prng, 1000, keyBytesMax: 900, valueBytesMax: 500);
        var versions = Enumerable
            .Range(0, 3)
            .Select(i =>
                Write(new(StringComparer.Ordinal) { ["before"] = Records(prng, 20 * i, 10, 3000), ["keys"] = records })
            )
            .ToList();
        using var file = new ChangingFile(versions, readsOfATransaction);
        var bolt = BoltFile.Open(file, "test", isInUse: true);
        var read = new List<string>();
        for (var cursor = bolt.Scan(bolt.Buckets()[1]); cursor.MoveNext(); )
            read.Add(System.Text.Encoding.Latin1.GetString(cursor.Key));
        read.Should().Equal(records.Keys);
        file.Transaction.Should().BeGreaterThan(5);
    }

    private static byte[] Write(SortedDictionary<string, SortedDictionary<string, byte[]>> buckets)
    {
        var layout = default(BoltLayout);
        var bytes = Array.Empty<byte>();
        for (var run = 0; run < 2; run++)
        {
            var pages = new ByteWriter();
            var writer = new BoltWriter(pages, layout);
            foreach (var (name, records) in buckets)
            {
                writer.BeginBucket(System.Text.Encoding.Latin1.GetBytes(name));
                foreach (var (key, value) in records)
                    writer.Add(System.Text.Encoding.Latin1.GetBytes(key), value);
                writer.EndBucket();
            }

            layout = writer.Finish();
            bytes = pages.ToArray();
        }

        ((ulong)bytes.Length).Should().Be(layout.Pages * 4096);
        return bytes;
    }

    private static List<int> ChildrenOfBranches(byte[] file)
    {
        var children = new List<int>();
        for (var at = (int)BoltFormat.FirstPage * BoltFormat.PageBytes; at < file.Length; )
        {
            var header = file.AsSpan(at, BoltFormat.PageHeaderBytes);
            if (BinaryPrimitives.ReadUInt16LittleEndian(header[8..]) == BoltFormat.BranchFlag)
                children.Add(BinaryPrimitives.ReadUInt16LittleEndian(header[10..]));
            var overflowPages = BinaryPrimitives.ReadInt32LittleEndian(header[12..]);
            at += (1 + overflowPages) * BoltFormat.PageBytes;
        }

        return children;
    }

    private static SortedDictionary<string, byte[]> Records(Prng prng, int count, int keyBytesMax, int valueBytesMax)
    {
        var records = new SortedDictionary<string, byte[]>(StringComparer.Ordinal);
        while (records.Count < count)
        {
            var value = new byte[prng.Below(valueBytesMax)];
            Array.Fill(value, (byte)records.Count);
            records[
                string.Concat(Enumerable.Range(0, 1 + prng.Below(keyBytesMax)).Select(_ => (char)prng.Below(256)))
            ] = value;
        }

        return records;
    }

    private sealed class ChangingFile(List<byte[]> versions, int readsOfATransaction) : IFile
    {
        private int _reads;

        public int Transaction => _reads / readsOfATransaction;

        public long Length => versions.Max(version => version.Length);

        public int ReadAt(long offset, Span<byte> destination)
        {
            _reads++;
            var bytes = versions[Transaction % versions.Count];
            var meta = bytes.AsSpan(BoltFormat.PageHeaderBytes, BoltFormat.MetaBytes);
            BinaryPrimitives.WriteInt64LittleEndian(meta[48..], 2 + Transaction);
            BinaryPrimitives.WriteUInt64LittleEndian(meta[56..], BoltFormat.Sum(meta[..56]));
            using var file = new MemoryFile(bytes);
            return file.ReadAt(offset, destination);
        }

        public void WriteAt(long offset, ReadOnlySpan<byte> bytes) => throw new NotSupportedException();

        public void Truncate(long length) => throw new NotSupportedException();

        public void Preallocate(long length) => throw new NotSupportedException();

        public void Sync() => throw new NotSupportedException();

        public void Dispose() { }
    }
}
