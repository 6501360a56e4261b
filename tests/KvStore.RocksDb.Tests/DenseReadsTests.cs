using KvStore.Platform;
using KvStore.Testing;

namespace KvStore.RocksDb.Tests;

/// <summary>A scan must read the keys of a dense list, and soon give up on all others.</summary>
public sealed class DenseReadsTests : IDisposable
{
    private const int Rows = 4000;
    private const int ValueBytes = 100;

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData(StoreLayout.Split, 1)]
    [InlineData(StoreLayout.Split, 4)]
    [InlineData(StoreLayout.Unified, 4)]
    public void CloseKeys_AreAllScanned(StoreLayout layout, int distance)
    {
        Fill(layout, isDeleted: static _ => false);
        Scanned(layout, Every(distance)).Should().Be(Rows / distance);
    }

    [Fact]
    public void DistantKeys_EndTheScan()
    {
        Fill(StoreLayout.Split, isDeleted: static _ => false);
        Scanned(StoreLayout.Split, Every(10)).Should().BeInRange(1, 8);
    }

    /// <summary>After a compaction, the files still hold dead values or tombstones between the live rows.</summary>
    [Theory]
    [InlineData(StoreLayout.Split)]
    [InlineData(StoreLayout.Unified)]
    public void DeletedRowsBetweenTheKeys_EndTheScan(StoreLayout layout)
    {
        Fill(layout, isDeleted: static row => row % 10 != 0);
        Scanned(layout, Every(10)).Should().BeInRange(1, 8);
    }

    [Theory]
    [InlineData(StoreLayout.Split)]
    [InlineData(StoreLayout.Unified)]
    public void TryGetMany_OfDenseAndSparseStretches_HasEachValue_AndNoDeletedOne(StoreLayout layout)
    {
        Fill(layout, isDeleted: static row => row % 97 == 0);
        using var store = RocksOrderedStore.Open(_scratch.Path, Options(layout));
        var random = new Random(1);
        for (var round = 0; round < 30; round++)
        {
            var distances = Enumerable.Range(0, Rows / 500).Select(_ => 1 << random.Next(6)).ToArray();
            var rows = Every(1).Where(row => row % 97 != 0 && random.Next(distances[row / 500]) == 0).ToArray();
            var read = new byte[rows.Length * ValueBytes];

            store.TryGetMany(KeysOf(rows), PlacesOf(rows), read).Should().BeTrue();
            read.SequenceEqual(rows.SelectMany(Value)).Should().BeTrue($"round {round}");

            int[] withDeleted = [.. rows.Append(97 * random.Next(Rows / 97)).Order()];
            read = new byte[withDeleted.Length * ValueBytes];
            store.TryGetMany(KeysOf(withDeleted), PlacesOf(withDeleted), read).Should().BeFalse();
        }
    }

    [Fact]
    public void TryGetMany_DamageInRowsThatNobodyWants_Succeeds()
    {
        Fill(StoreLayout.Split, isDeleted: static _ => false);
        var table = Directory.GetFiles(_scratch.Path, "*.sst").MaxBy(static file => new FileInfo(file).Length)!;
        var content = File.ReadAllBytes(table);
        content[content.AsSpan().IndexOf(Value(Rows / 2))] ^= 1;
        File.WriteAllBytes(table, content);
        using var store = RocksOrderedStore.Open(_scratch.Path, Options(StoreLayout.Split));
        // A block has about 70 rows, and a scan has credit for more.
        var rows = Every(1).Where(static row => Math.Abs(row - (Rows / 2)) > 80).ToArray();
        var read = new byte[rows.Length * ValueBytes];

        store.TryGetMany(KeysOf(rows), PlacesOf(rows), read).Should().BeTrue();

        read.SequenceEqual(rows.SelectMany(Value)).Should().BeTrue();
    }

    [Theory]
    [InlineData(15, 1, false)]
    [InlineData(16, 1, true)]
    [InlineData(127, 10, false)]
    [InlineData(128, 10, true)]
    public void Scan_IsTried_ForManyKeysOrAdjacentOnes(int count, int distance, bool isTried) =>
        DenseReads.IsWorthTrying(KeysOf(Every(distance)[..count]), count).Should().Be(isTried);

    private static RocksStoreOptions Options(StoreLayout layout) =>
        new()
        {
            Layout = layout,
            Compression = RocksCompression.None,
            CleaningPause = TimeSpan.FromHours(1),
        };

    private static int[] Every(int distance) => [.. Enumerable.Range(0, Rows).Where(row => row % distance == 0)];

    private static byte[] Key(int row) => OrderedStoreModel.RevisionKey((ulong)row, sub: 0);

    private static byte[] KeysOf(int[] rows) => [.. rows.SelectMany(Key)];

    private static ValuePlace[] PlacesOf(int[] rows) =>
        [.. rows.Select(static (_, index) => new ValuePlace(index * ValueBytes, ValueBytes))];

    private static byte[] Value(int row)
    {
        var value = new byte[ValueBytes];
        new Primitives.Prng((ulong)row + 1).Fill(value);
        return value;
    }

    private void Fill(StoreLayout layout, Func<int, bool> isDeleted)
    {
        using var store = RocksOrderedStore.Open(_scratch.Path, Options(layout));
        var batch = new StoreBatch();
        foreach (var row in Every(1))
            batch.Put(Key(row), Value(row));
        store.Write(batch);
        store.Flush();
        batch.Clear();
        foreach (var row in Every(1).Where(isDeleted))
            batch.Delete(Key(row));
        store.Write(batch);
        store.Flush();
    }

    private int Scanned(StoreLayout layout, int[] rows)
    {
        var options = Options(layout);
        var tables = TableSizes.For(fileBytes: 0, options);
        var waiting = WaitingTables.For(tables.WriteBufferBytes, options.WaitingTablesMax, largeTables: 0);
        var sizes = new FamilySizes(layout, tables, waiting, options.WriteBufferBytes);
        using var native = new OpenOptions(options, sizes, fileCount: 1);
        using var database = DatabaseHandle.Open(native, _scratch.Path, isReadOnly: true);
        using var dense = new DenseReads(options);
        var read = new byte[rows.Length * ValueBytes];

        var count = dense.Read(database.Values, KeysOf(rows), PlacesOf(rows), read, DeletionMarks.None);

        read[..(count * ValueBytes)].SequenceEqual(rows[..count].SelectMany(Value)).Should().BeTrue();
        return count;
    }
}
