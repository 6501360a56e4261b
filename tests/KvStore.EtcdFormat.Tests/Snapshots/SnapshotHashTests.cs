using System.Text;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.EtcdFormat.Tests;

public sealed class SnapshotHashTests
{
    /// <summary>Hashing must allocate less than the keys' total size, which rules out building a key index.</summary>
    [Fact]
    public void Hash_OfManyKeys_DoesNotHoldThem()
    {
        const int Keys = 20_000;
        const int KeyBytes = 100;
        using var store = StoreWith(Keys, KeyBytes);
        var before = GC.GetAllocatedBytesForCurrentThread();

        var hash = SnapshotHash.Of(store, Revision.Zero);

        (GC.GetAllocatedBytesForCurrentThread() - before).Should().BeLessThan(Keys * KeyBytes);
        hash.HashRevision.Value.Should().Be(1 + Keys);
    }

    private static IOrderedStore StoreWith(int keys, int keyBytes)
    {
        var store = new SimulatedStoreProvider(new Prng(1), new SimulatedStoreOptions()).Open("db");
        var writer = MvccStore.Open(store, new MvccOptions(), NoTrace.Instance).Writer;
        for (var number = 0; number < keys; number++)
        {
            writer.BeginTxn();
            writer.Put(Encoding.UTF8.GetBytes($"{number}".PadRight(keyBytes, '-')), value: [], LeaseId.None);
            writer.EndTxn();
        }

        writer.Commit();
        return store;
    }
}
