using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.RocksDb.Tests;

/// <summary>D10: damage on disk is reported as corruption and never served.</summary>
public abstract class RocksOrderedStoreDamageTests : IDisposable
{
    private const int Records = 400;
    private readonly ScratchDirectory _scratch = new();
    private readonly string _directory;

    protected RocksOrderedStoreDamageTests(StoreLayout layout)
    {
        _directory = _scratch.NewPath();
        using var store = RocksOrderedStore.Open(_directory, new RocksStoreOptions { Layout = layout });
        var batch = new StoreBatch();
        for (var number = 0; number < Records; number++)
            batch.Put(Key(number), Value(number));
        batch.Put("k"u8, []);
        store.Write(batch);
        store.Flush();
    }

    public void Dispose()
    {
        _scratch.Dispose();
        GC.SuppressFinalize(this);
    }

    [Fact]
    public void TableFile_OneBitFlippedAnywhere_IsCorruptOrHarmless()
    {
        var table = FileOfValues();
        var original = File.ReadAllBytes(table);
        var prng = new Prng(10);
        var detected = 0;
        for (var probe = 0; probe < 48; probe++)
        {
            var damaged = (byte[])original.Clone();
            damaged[prng.Below(damaged.Length)] ^= (byte)(1 << prng.Below(8));
            File.WriteAllBytes(table, damaged);
            if (!ReadsRightOrThrowsCorrupt(mayBeEmpty: false))
                detected++;
        }

        // A few of the 48 flips may go undetected, because reads do not use some property and trailer bytes of an SST
        // file.
        detected.Should().BeInRange(40, 48);
    }

    /// <summary>The table is damaged only in the page cache, for all the member knows.</summary>
    [Fact]
    public async Task Read_WithAWrongChecksum_EvictsTheTableFromThePageCache()
    {
        await CachedTables.EvictAsync(_directory);
        using (var table = new FileStream(FileOfValues(), FileMode.Open))
        {
            table.CopyTo(Stream.Null);
            table.Position = table.Length / 2;
            table.Write("damage"u8);
            table.Flush(flushToDisk: true);
        }

        using var store = RocksOrderedStore.Open(_directory, RocksOrderedStoreContractTests.Small);
        (await CachedTables.CachedShareAsync(_directory)).Should().BeGreaterThan(0.9);

        Invoking(() => AssertComplete(store)).Should().Throw<StorageException>().WithMessage("*checksum mismatch*");

        (await CachedTables.CachedShareAsync(_directory)).Should().BeLessThan(0.5);
    }

    [Fact]
    public void TryGetMany_DamagedBlock_IsCorruptAndReported()
    {
        var table = FileOfValues();
        var content = File.ReadAllBytes(table);
        content[content.Length / 2] ^= 1;
        File.WriteAllBytes(table, content);
        var reported = new List<StorageFailure>();
        using var store = RocksOrderedStore.Open(
            _directory,
            new RocksStoreOptions { ReadFailed = failed => reported.Add(failed.Failure) }
        );
        var keys = Enumerable.Range(0, Records).SelectMany(Key).ToArray();
        var places = Enumerable.Range(0, Records).Select(static number => new ValuePlace(number * 100, 100)).ToArray();

        Invoking(() => store.TryGetMany(keys, places, new byte[Records * 100]))
            .Should()
            .ThrowExactly<StorageException>();

        reported.Should().Equal(StorageFailure.Corrupt);
    }

    /// <summary>
    /// If damage increases the length of a manifest record, RocksDB treats the record as a torn write. The store then
    /// has its state from before that flush, and a member replays its log or reports missing entries.
    /// </summary>
    [Fact]
    public void Manifest_OneBitFlippedAnywhere_IsCorruptOrAWholeState()
    {
        var files = Directory
            .GetFiles(_directory)
            .ToDictionary(static path => path, File.ReadAllBytes, StringComparer.Ordinal);
        var manifest = Directory.GetFiles(_directory, "MANIFEST-*").Should().ContainSingle().Which;
        var detected = 0;
        for (var at = 0; at < files[manifest].Length; at += 7)
        {
            Array.ForEach(Directory.GetFiles(_directory), File.Delete);
            foreach (var (path, content) in files)
                File.WriteAllBytes(path, content);
            var damaged = (byte[])files[manifest].Clone();
            damaged[at] ^= (byte)(1 << (at % 8));
            File.WriteAllBytes(manifest, damaged);
            if (!ReadsRightOrThrowsCorrupt(mayBeEmpty: true))
                detected++;
        }

        detected.Should().BeGreaterThan(files[manifest].Length / 7 / 2);
    }

    /// <summary>In the split layout, a flush adds a record for each family, and only both together count.</summary>
    [Fact]
    public void Manifest_CutWithinItsLastFlush_HasAllOfThatFlushOrNothing()
    {
        var files = Directory.GetFiles(_directory).ToDictionary(static path => path, File.ReadAllBytes);
        var manifest = Directory.GetFiles(_directory, "MANIFEST-*").Should().ContainSingle().Which;
        var firstKeyAt = files[manifest].AsSpan().IndexOf(Key(0));
        for (var length = firstKeyAt; length < files[manifest].Length; length += 29)
        {
            Array.ForEach(Directory.GetFiles(_directory), File.Delete);
            foreach (var (path, content) in files)
                File.WriteAllBytes(path, path == manifest ? content[..length] : content);
            ReadsRightOrThrowsCorrupt(mayBeEmpty: true).Should().BeTrue();
        }
    }

    [Fact]
    public void Manifest_TornWithAHole_Opens()
    {
        var manifest = Directory.GetFiles(_directory, "MANIFEST-*").Should().ContainSingle().Which;
        File.AppendAllBytes(manifest, [.. new byte[512], .. Enumerable.Repeat((byte)0x77, 100)]);
        ReadsRightOrThrowsCorrupt(mayBeEmpty: false).Should().BeTrue();
    }

    [Fact]
    public async Task Manifest_WithTheTypeOfARecycledLog_IsCorruptAndDoesNotHang()
    {
        var manifest = Directory.GetFiles(_directory, "MANIFEST-*").Should().ContainSingle().Which;
        var content = await File.ReadAllBytesAsync(manifest);
        var second = 7 + BitConverter.ToUInt16(content, 4);
        content[second + 6] ^= 4;
        await File.WriteAllBytesAsync(manifest, content);

        (await Task.Run(OpenFailure).WaitAsync(TimeSpan.FromSeconds(30))).Should().Be(StorageFailure.Corrupt);
    }

    [Theory]
    [InlineData("*.sst")]
    [InlineData("MANIFEST-*")]
    [InlineData("CURRENT")]
    public void File_Missing_OpenReportsCorruption(string pattern)
    {
        File.Delete(Directory.GetFiles(_directory, pattern)[0]);
        OpenFailure().Should().Be(StorageFailure.Corrupt);
    }

    [Theory]
    [InlineData("*.sst")]
    [InlineData("CURRENT")]
    public void File_Emptied_OpenReportsCorruption(string pattern)
    {
        File.WriteAllBytes(Directory.GetFiles(_directory, pattern)[0], []);
        OpenFailure().Should().Be(StorageFailure.Corrupt);
    }

    [Fact]
    public void Provider_DamageFoundAtOpening_IsReportedWithTheDirectory()
    {
        File.WriteAllBytes(Directory.GetFiles(_directory, "*.sst")[0], []);
        var reported = new List<string>();
        var stores = new RocksOrderedStoreProvider(new()) { ReadFailed = (directory, _) => reported.Add(directory) };

        Invoking(() => stores.Open(_directory)).Should().ThrowExactly<StorageException>();

        reported.Should().Equal(_directory);
    }

    /// <summary>A read of this process's memory at address 0 fails with EIO, as that of a bad sector does.</summary>
    [Fact]
    public void Provider_ReadThatFailsAtOpening_IsReportedWithTheDirectory()
    {
        var current = Path.Combine(_directory, "CURRENT");
        File.Delete(current);
        File.CreateSymbolicLink(current, "/proc/self/mem");
        var reported = new List<(string, StorageFailure)>();
        var stores = new RocksOrderedStoreProvider(new())
        {
            ReadFailed = (directory, failed) => reported.Add((directory, failed.Failure)),
        };

        Invoking(() => stores.Open(_directory)).Should().ThrowExactly<StorageException>();

        reported.Should().Equal((_directory, StorageFailure.Io));
    }

    [Fact]
    public void Open_ParentIsAFile_IsAStorageFailure()
    {
        var file = _scratch.NewPath();
        File.WriteAllText(file, "");
        Invoking(() => RocksOrderedStore.Open(Path.Combine(file, "store"), new RocksStoreOptions()))
            .Should()
            .ThrowExactly<StorageException>();
    }

    private static byte[] Key(int number) => OrderedStoreModel.RevisionKey((ulong)number, sub: 0);

    private string FileOfValues() =>
        Directory.GetFiles(_directory, "*.sst").MaxBy(static file => new FileInfo(file).Length)!;

    private static byte[] Value(int number)
    {
        var value = new byte[100];
        new Prng((ulong)number + 1).Fill(value);
        return value;
    }

    private StorageFailure OpenFailure() =>
        Invoking(() => RocksOrderedStore.Open(_directory, RocksOrderedStoreContractTests.Small))
            .Should()
            .ThrowExactly<StorageException>()
            .Which.Failure;

    private bool ReadsRightOrThrowsCorrupt(bool mayBeEmpty)
    {
        try
        {
            using var store = RocksOrderedStore.Open(_directory, RocksOrderedStoreContractTests.Small);
            using var scan = store.Scan([], []);
            if (!mayBeEmpty || scan.MoveNext())
                AssertComplete(store);
            return true;
        }
        catch (StorageException damage)
        {
            damage.Failure.Should().Be(StorageFailure.Corrupt);
            return false;
        }
    }

    private static void AssertComplete(RocksOrderedStore store)
    {
        var destination = new ByteWriter();
        for (var number = 0; number < Records; number++)
        {
            destination.Clear();
            store.TryGet(Key(number), destination).Should().BeTrue();
            destination.WrittenSpan.SequenceEqual(Value(number)).Should().BeTrue();
        }

        using var scan = store.Scan([], []);
        for (var number = 0; number < Records; number++)
        {
            scan.MoveNext().Should().BeTrue();
            scan.Key.SequenceEqual(Key(number)).Should().BeTrue();
            scan.Value.SequenceEqual(Value(number)).Should().BeTrue();
        }

        scan.MoveNext().Should().BeTrue();
        scan.Key.SequenceEqual("k"u8).Should().BeTrue();
        scan.MoveNext().Should().BeFalse();
    }
}

public sealed class UnifiedLayoutDamageTests() : RocksOrderedStoreDamageTests(StoreLayout.Unified);

public sealed class SplitLayoutDamageTests() : RocksOrderedStoreDamageTests(StoreLayout.Split);
