using KvStore.Platform;
using KvStore.Testing;

namespace KvStore.RocksDb.Tests;

/// <summary>Stores that have been flushed many times.</summary>
public sealed class OldStoreTests : IDisposable
{
    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    /// <summary>RocksDB itself opens only 16 files at its start, so the store has more, and each is tried.</summary>
    [Theory]
    [InlineData(StoreLayout.Unified)]
    [InlineData(StoreLayout.Split)]
    public void TableFile_MissingOrShort_IsRefusedUntilItIsBack(StoreLayout layout)
    {
        var options = new RocksStoreOptions { Layout = layout, CleaningPause = TimeSpan.FromHours(1) };
        using (var store = RocksOrderedStore.Open(_scratch.Path, options))
        {
            for (var revision = 1UL; revision <= 20; revision++)
                Flush(store, OrderedStoreModel.RevisionKey(revision, sub: 0));
        }

        var files = Directory.GetFiles(_scratch.Path, "*.sst");
        files.Should().HaveCount(20);
        foreach (var file in files)
        {
            var content = File.ReadAllBytes(file);
            File.Delete(file);
            AssertRefused(file, () => RocksOrderedStore.OpenForReading(_scratch.Path));
            File.WriteAllBytes(file, content[..^1]);
            AssertRefused(file, () => RocksOrderedStore.Open(_scratch.Path, options));
            File.WriteAllBytes(file, content);
        }

        using var complete = RocksOrderedStore.Open(_scratch.Path, options);
        using var scan = complete.Scan([], []);
        files.Count(_ => scan.MoveNext()).Should().Be(20);
    }

    [Fact]
    public void TableFile_BehindASymbolicLink_IsAccepted()
    {
        var directory = _scratch.NewPath();
        using (var store = RocksOrderedStore.Open(directory, new RocksStoreOptions()))
            Flush(store, [1]);
        var file = Directory.GetFiles(directory, "*.sst").Single();
        var elsewhere = _scratch.NewPath();
        File.Move(file, elsewhere);
        File.CreateSymbolicLink(file, elsewhere);

        Invoking(() => RocksOrderedStore.Open(directory, new RocksStoreOptions()).Dispose()).Should().NotThrow();
    }

    /// <summary>The manifest has the first and last key of each file, so a long key ages it quickly.</summary>
    [Theory]
    [InlineData(StoreLayout.Unified)]
    [InlineData(StoreLayout.Split)]
    public void Manifest_OfManyFlushes_StaysSmall_AndKeepsTheLayout(StoreLayout layout)
    {
        using (var store = RocksOrderedStore.Open(_scratch.Path, new RocksStoreOptions { Layout = layout }))
        {
            for (var i = 0; i < 20; i++)
            {
                Flush(store, new byte[10_000]);
                store.Merge();
            }
        }

        var manifests = new DirectoryInfo(_scratch.Path).GetFiles("MANIFEST-*");
        manifests.Sum(static file => file.Length).Should().BeLessThan(400_000);
        using var reopened = RocksOrderedStore.Open(_scratch.Path, new RocksStoreOptions());
        reopened.Layout.Should().Be(layout);
    }

    private static void Flush(RocksOrderedStore store, byte[] key)
    {
        var batch = new StoreBatch();
        batch.Put(key, "value"u8);
        store.Write(batch);
        store.Flush();
    }

    private static void AssertRefused(string file, Func<RocksOrderedStore?> open)
    {
        var refusal = Invoking(() => open()?.Dispose()).Should().ThrowExactly<StorageException>().Which;
        refusal.Failure.Should().Be(StorageFailure.Corrupt);
        refusal.Message.Should().Contain(Path.GetFileName(file));
    }
}
