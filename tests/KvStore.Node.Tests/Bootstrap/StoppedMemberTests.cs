using System.Text;
using KvStore.EtcdFormat;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Node.Tests;

/// <summary>Tests how offline tools read and rewrite the store of a stopped member.</summary>
public sealed class StoppedMemberTests
{
    private const int Keys = 40;

    private static readonly NodeOptions _options = new() { DataDirectory = "data" };

    /// <summary>
    /// C10, D11: after a crash at any disk call, the member starts with all its data, and no leftover files remain.
    /// </summary>
    [Fact]
    public void Rewrite_CrashAtAnyCall_LeavesTheMemberWithAllItHad()
    {
        var cut = 0;
        for (var nth = 1; ; nth++)
        {
            var (cluster, member) = NewStoppedMember((ulong)nth);
            member.Disk.FaultOnce(nth, DiskFault.CrashBefore);
            var ended = TryRewrite(member);
            member.LosePower(PowerLoss.KeepSome);
            member.Plan = BootstrapPlan.Restart;
            member.Start();
            member.EndedBecause.Should().BeNull();
            cluster.AwaitOk(cluster.Leader(), member.Put("after", "rewrite"));
            member.Get("k39").Should().Be("v39");
            member.CurrentRevision.Value.Should().Be(Keys + 2);
            Catalog(member).Should().NotContain("discard");
            if (ended)
                break;
            cut++;
        }

        cut.Should().BeGreaterThan(3, $"{cut} crashes");
    }

    [Fact]
    public void Rewrite_KeepsHashAndEntry()
    {
        var (_, member) = NewStoppedMember(77);
        SnapshotHash Hash() =>
            StoppedMember.Read(member.Disk, member.Stores, _options, store => SnapshotHash.Of(store, Revision.Zero));
        var before = Hash();
        StoppedMember.Rewrite(member.Disk, member.Stores, _options);
        Hash().Should().Be(before);
    }

    [Fact]
    public void Rewrite_OfAStoreThatNoStartHasChecked_KeepsTheStoreBeforeIt()
    {
        var (_, member) = NewStoppedMember(8);
        var catalog = StoreCatalog.Open(member.Disk, member.Stores, _options.StoreDirectory);
        var before = catalog.Current;
        var received = catalog.Begin();
        WriteRow(before);
        WriteRow(received);
        catalog.Adopt(received, (new LogIndex(1000), new Term(9)));

        StoppedMember.Rewrite(member.Disk, member.Stores, _options);

        var rewritten = StoreCatalog.Open(member.Disk, member.Stores, _options.StoreDirectory);
        rewritten.LogBegins.Should().Be(catalog.LogBegins);
        (HasRow(before), HasRow(received), HasRow(rewritten.Current)).Should().Be((true, false, true));

        void WriteRow(string path)
        {
            using var store = member.Stores.Open(path);
            var batch = new StoreBatch();
            batch.Put("zone"u8, "value"u8);
            Mvcc.MetaRecords.PutConsistent(batch, new LogIndex(1000), new Term(9));
            store.Write(batch);
            store.Flush();
        }

        bool HasRow(string path)
        {
            using var store = member.Stores.Open(path);
            return store.TryGet("zone"u8, new ByteWriter());
        }
    }

    /// <summary>
    /// D12: a running member holds the lock on its write-ahead log. Offline reading and rewriting both need that lock.
    /// </summary>
    [Fact]
    public void MemberThatRuns_IsNeitherReadNorRewritten()
    {
        var cluster = TestCluster.Found(1, seed: 5);
        var member = cluster.Leader();
        cluster.AwaitOk(member, member.Put("k", "v"));
        Invoking(() => StoppedMember.Rewrite(member.Disk, member.Stores, _options))
            .Should()
            .ThrowExactly<StorageException>()
            .Which.Failure.Should()
            .Be(StorageFailure.Locked);
        Invoking(() => StoppedMember.Read(member.Disk, member.Stores, _options, _ => 0))
            .Should()
            .ThrowExactly<StorageException>()
            .Which.Failure.Should()
            .Be(StorageFailure.Locked);
        cluster.AwaitOk(member, member.Put("k", "w"));
        member.Get("k").Should().Be("w");
    }

    [Fact]
    public void DirectoryWithoutAStore_IsNotFoundAndStaysEmpty()
    {
        var (_, member) = NewStoppedMember(6);
        var nowhere = _options with { DataDirectory = "elsewhere" };
        Invoking(() => StoppedMember.Rewrite(member.Disk, member.Stores, nowhere))
            .Should()
            .ThrowExactly<StorageException>()
            .Which.Failure.Should()
            .Be(StorageFailure.NotFound);
        member.Disk.List("elsewhere").Should().BeEmpty();
    }

    private static (TestCluster Cluster, TestMember Member) NewStoppedMember(ulong seed)
    {
        var cluster = TestCluster.Found(1, seed);
        var member = cluster.Leader();
        for (var i = 0; i < Keys; i++)
            cluster.AwaitOk(member, member.Put("k" + i, "v" + i));
        member.Kill();
        return (cluster, member);
    }

    private static string Catalog(TestMember member)
    {
        using var file = member.Disk.Open("data/member/snap/stores");
        var bytes = new byte[file.Length];
        file.ReadAt(0, bytes);
        return Encoding.ASCII.GetString(bytes);
    }

    private static bool TryRewrite(TestMember member)
    {
        try
        {
            StoppedMember.Rewrite(member.Disk, member.Stores, _options);
            return true;
        }
        catch (SimulatedCrashException)
        {
            return false;
        }
    }
}
