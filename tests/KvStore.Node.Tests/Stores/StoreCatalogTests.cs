using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Node.Tests;

/// <summary>
/// C10, D11: after a crash at any disk call, the next start finds the old or the new store, and no leftovers.
/// </summary>
public sealed class StoreCatalogTests
{
    private const string Folder = "data/member/snap";

    [Fact]
    public void Adopt_CrashAtAnyCall_LeavesTheOldOrTheNewStore()
    {
        var sawOld = false;
        var sawNew = false;
        for (var nth = 1; ; nth++)
        {
            var (disk, stores) = NewDisk(nth);
            var catalog = StoreCatalog.Open(disk, stores, Folder);
            var incoming = catalog.Begin();
            using (stores.Open(incoming)) { }

            disk.FaultOnce(nth, DiskFault.CrashBefore);
            var ended = false;
            try
            {
                catalog.Adopt(incoming, (new LogIndex(7), new Term(3)));
                ended = true;
            }
            catch (SimulatedCrashException) { }

            disk.LosePower(PowerLoss.KeepSome);
            disk.Faults = static (_, _) => DiskFault.None;
            var opened = StoreCatalog.Open(disk, stores, Folder);
            var current = opened.Current;
            // The switch to the new store and the index at which the log now begins are recorded atomically.
            Assert.Equal(current == incoming ? (new LogIndex(7), new Term(3)) : null, opened.LogBegins);
            current.Should().BeOneOf(Folder + "/db-0", incoming);
            sawOld |= current != incoming;
            sawNew |= current == incoming;
            if (!ended)
                continue;
            current.Should().Be(incoming);
            break;
        }

        (sawOld && sawNew).Should().BeTrue();
    }

    [Fact]
    public void LogBegins_IsKeptOverStarts_UntilTheLogHasBegun()
    {
        var (disk, stores) = NewDisk(1);
        var catalog = StoreCatalog.Open(disk, stores, Folder);
        catalog.LogBegins.Should().BeNull();
        catalog.BeginLog(new LogIndex(9), new Term(4));
        catalog = StoreCatalog.Open(disk, stores, Folder);
        var copy = catalog.Begin();
        catalog.Adopt(copy);
        catalog = StoreCatalog.Open(disk, stores, Folder);
        (catalog.Current, catalog.LogBegins!.Value).Should().Be((copy, (new LogIndex(9), new Term(4))));
        catalog.LogHasBegun();
        StoreCatalog.Open(disk, stores, Folder).LogBegins.Should().BeNull();
    }

    [Fact]
    public void DamagedCatalog_IsRefused()
    {
        var (disk, stores) = NewDisk(1);
        _ = StoreCatalog.Open(disk, stores, Folder);
        disk.FlipBit(Folder + "/stores", 9, 1);
        var refusal = Invoking(() => StoreCatalog.Open(disk, stores, Folder))
            .Should()
            .ThrowExactly<StorageException>()
            .Which;
        refusal.Failure.Should().Be(StorageFailure.Corrupt);
    }

    [Fact]
    public void HalfReceivedStores_AreRemovedAtStart()
    {
        var (disk, stores) = NewDisk(1);
        var catalog = StoreCatalog.Open(disk, stores, Folder);
        var half = catalog.Begin();
        var store = stores.Open(half);
        var batch = new StoreBatch();
        batch.Put("a"u8, "b"u8);
        store.Write(batch);
        store.Dispose();
        StoreCatalog.Open(disk, stores, Folder).RemoveLeftBehind();
        using var again = stores.Open(half);
        again.TryGet("a"u8, new ByteWriter()).Should().BeFalse();
    }

    [Fact]
    public void CopiesThatAKillEnded_AreRemovedAtStart_AndNothingElse()
    {
        var (disk, stores) = NewDisk(2);
        StoreCatalog.Open(disk, stores, Folder);
        string[] names = ["db-0", "db-12.tmp", "db-x.tmp", "mine.tmp"];
        foreach (var name in names)
        {
            disk.CreateDirectory(Folder + "/" + name);
            disk.Create(Folder + "/" + name + "/000001.sst").Dispose();
        }

        StoreCatalog.Open(disk, stores, Folder).RemoveLeftBehind();
        disk.List(Folder).Should().Equal("db-0", "db-x.tmp", "mine.tmp", "stores");
    }

    private static (SimulatedDisk Disk, SimulatedStoreProvider Stores) NewDisk(int seed)
    {
        var disk = new SimulatedDisk(new Prng((ulong)seed));
        disk.CreateDirectory(Folder);
        disk.SyncDirectory("data/member");
        disk.SyncDirectory("data");
        disk.SyncDirectory("/");
        return (disk, new SimulatedStoreProvider(new Prng((ulong)seed + 1), new SimulatedStoreOptions()));
    }
}
