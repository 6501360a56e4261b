using KvStore.Platform;
using KvStore.Testing;

namespace KvStore.RocksDb.Tests;

/// <summary>
/// Runs the store contract on RocksDB, with memtables and files so small that flushes and compactions happen within a
/// test.
/// </summary>
public abstract class RocksOrderedStoreContractTests(StoreLayout layout) : OrderedStoreContract, IDisposable
{
    private readonly ScratchDirectory _scratch = new();

    protected override IOrderedStoreProvider Provider { get; } =
        new RocksOrderedStoreProvider(Small with { Layout = layout });

    internal static RocksStoreOptions Small { get; } =
        new()
        {
            WriteBufferBytes = 128 << 10,
            TableFileBytes = 128 << 10,
            LevelBaseBytes = 512 << 10,
            BlockCacheBytes = 1 << 20,
            CleaningPause = TimeSpan.Zero,
        };

    public void Dispose()
    {
        _scratch.Dispose();
        GC.SuppressFinalize(this);
    }

    protected override string NewDirectory() => _scratch.NewPath();
}

public sealed class UnifiedLayoutContractTests() : RocksOrderedStoreContractTests(StoreLayout.Unified);

public sealed class SplitLayoutContractTests() : RocksOrderedStoreContractTests(StoreLayout.Split);
