using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.RocksDb.Tests;

/// <summary>These tests run alone, because the count of live native handles is process-wide.</summary>
[Collection(nameof(RocksHandleLeakTests))]
[CollectionDefinition(nameof(RocksHandleLeakTests), DisableParallelization = true)]
public sealed class RocksHandleLeakTests : IDisposable
{
    private readonly ScratchDirectory _scratch = new();
    private readonly long _liveBefore;

    public RocksHandleLeakTests()
    {
        GC.Collect();
        GC.WaitForPendingFinalizers();
        _liveBefore = RocksHandle.Live;
    }

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public void Store_UsedAndDisposed_LeavesNoNativeObject()
    {
        var directory = _scratch.NewPath();
        using (var store = Open(directory))
        {
            Use(store);
            RocksHandle.Live.Should().BeGreaterThan(_liveBefore);
        }

        RocksHandle.Live.Should().Be(_liveBefore);
    }

    [Fact]
    public void Store_DisposedWithinASortedTable_LeavesNoNativeObject()
    {
        var batch = new StoreBatch();
        batch.Put("a"u8, "1"u8);
        using (var store = Open(_scratch.NewPath()))
            store.WriteSorted(batch);

        RocksHandle.Live.Should().Be(_liveBefore);
    }

    [Fact]
    public void Store_FailedCalls_LeaveNoNativeObject()
    {
        var directory = _scratch.NewPath();
        var provider = new RocksOrderedStoreProvider(RocksOrderedStoreContractTests.Small);
        using (var store = provider.Open(directory))
        {
            Invoking(() => provider.Open(directory)).Should().ThrowExactly<StorageException>();
            Invoking(() => provider.Destroy(directory)).Should().ThrowExactly<StorageException>();
            Invoking(() => store.Checkpoint(directory)).Should().ThrowExactly<StorageException>();
        }

        RocksHandle.Live.Should().Be(_liveBefore);
    }

    /// <summary>
    /// A scan that outlives its store must not read freed memory, so the database stays open until its last scan ends.
    /// </summary>
    [Fact]
    public void Store_DisposedUnderAScan_ClosesWhenTheScanIsDone()
    {
        var directory = _scratch.NewPath();
        var store = Open(directory);
        Use(store);
        var scan = store.Scan([], []);
        scan.MoveNext().Should().BeTrue();
        store.Dispose();
        scan.Key.ToArray().Should().Equal("a"u8.ToArray());
        scan.MoveNext().Should().BeTrue();
        scan.Key.ToArray().Should().Equal("b"u8.ToArray());
        Invoking(() => Open(directory)).Should().ThrowExactly<StorageException>();
        scan.Dispose();
        RocksHandle.Live.Should().Be(_liveBefore);
        Open(directory).Dispose();
        RocksHandle.Live.Should().Be(_liveBefore);
    }

    [Fact]
    public void Scan_AfterDispose_IsRefused()
    {
        using var store = Open(_scratch.NewPath());
        Use(store);
        var scan = store.Scan([], []);
        scan.MoveNext().Should().BeTrue();
        scan.Dispose();
        scan.Dispose();
        Invoking(() => scan.MoveNext()).Should().ThrowExactly<ObjectDisposedException>();
        Invoking(() => scan.Key.Length).Should().ThrowExactly<ObjectDisposedException>();
    }

    private static RocksOrderedStore Open(string directory) =>
        RocksOrderedStore.Open(directory, RocksOrderedStoreContractTests.Small);

    private static void Use(RocksOrderedStore store)
    {
        var batch = new StoreBatch();
        batch.Put("a"u8, "1"u8);
        batch.Put("b"u8, "2"u8);
        store.Write(batch);
        store.TryGet("a"u8, new ByteWriter()).Should().BeTrue();
        store.TryGet("c"u8, new ByteWriter()).Should().BeFalse();
        store.Flush();
        _ = store.Sizes;
        using var scan = store.Scan("a"u8, "b"u8);
        scan.MoveNext().Should().BeTrue();
        scan.MoveNext().Should().BeFalse();
    }
}
