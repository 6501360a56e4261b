using KvStore.Platform;

namespace KvStore.RocksDb.Tests;

public sealed class RocksOrderedStoreTests : IDisposable
{
    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData(RocksCompression.None)]
    [InlineData(RocksCompression.Lz4)]
    [InlineData(RocksCompression.Zstd)]
    public void Open_Compression_IsTheWantedOneOrNone(RocksCompression wanted)
    {
        using var store = RocksOrderedStore.Open(_scratch.NewPath(), new RocksStoreOptions { Compression = wanted });
        store.Compression.Should().BeOneOf(wanted, RocksCompression.None);
    }

    [Fact]
    public void OpenForReading_ReadsWhatWasFlushed()
    {
        var directory = _scratch.NewPath();
        using (var written = RocksOrderedStore.Open(directory, new RocksStoreOptions()))
        {
            var batch = new StoreBatch();
            batch.Put("a"u8, [1]);
            batch.Put("b"u8, [2]);
            written.Write(batch);
            written.Flush();
        }

        using var store = RocksOrderedStore.OpenForReading(directory)!;
        var values = new byte[2];
        store.TryGetMany("ab"u8, [new(0, 1), new(1, 1)], values).Should().BeTrue();
        values.Should().Equal(1, 2);
    }

    /// <summary>Compression type 6 is XPRESS, which RocksDB supports only on Windows.</summary>
    [Fact]
    public void Open_CompressionTheLibraryLacks_OpensUncompressed()
    {
        using var store = RocksOrderedStore.Open(
            _scratch.NewPath(),
            new RocksStoreOptions { Compression = (RocksCompression)6 }
        );
        store.Compression.Should().Be(RocksCompression.None);
    }

    [Fact]
    public void Open_LimitOutOfRange_IsRefused() =>
        Invoking(() => RocksOrderedStore.Open(_scratch.NewPath(), new RocksStoreOptions { WriteBuffersMax = 1 }))
            .Should()
            .ThrowExactly<ArgumentOutOfRangeException>();

    /// <summary>
    /// RocksDB's write-ahead log must stay empty, because the member's own log already makes each batch durable.
    /// </summary>
    [Fact]
    public void Write_Batches_DoNotReachRocksDbsLog()
    {
        var directory = _scratch.NewPath();
        using var store = RocksOrderedStore.Open(directory, new RocksStoreOptions());
        var batch = new Platform.StoreBatch();
        batch.Put("a"u8, new byte[100_000]);
        store.Write(batch);
        Directory.GetFiles(directory, "*.log").Sum(file => new FileInfo(file).Length).Should().Be(0);
    }

    /// <summary>
    /// Compactions left over from the previous run would slow down the start. The test reads the OPTIONS file that
    /// RocksDB writes at each change.
    /// </summary>
    [Fact]
    public void Open_MergesNothing_UntilTheFirstFlush()
    {
        var directory = _scratch.NewPath();
        using var store = RocksOrderedStore.Open(directory, new RocksStoreOptions());
        using (var scan = store.Scan([], []))
            scan.MoveNext();
        var batch = new Platform.StoreBatch();
        batch.Put("a"u8, "1"u8);
        store.Write(batch);
        NewestOptions(directory).Should().Contain("disable_auto_compactions=true");
        store.Flush();
        NewestOptions(directory).Should().Contain("disable_auto_compactions=false");
    }

    private static string NewestOptions(string directory) =>
        File.ReadAllText(Directory.GetFiles(directory, "OPTIONS-*").Max(StringComparer.Ordinal)!);
}
