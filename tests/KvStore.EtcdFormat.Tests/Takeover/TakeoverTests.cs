using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;
using static KvStore.EtcdFormat.Tests.EtcdMember;

namespace KvStore.EtcdFormat.Tests;

/// <summary>
/// Starts simulated members on etcd's data directories, and checks the invariants T-1 to T-3 for taking these
/// directories over.
/// </summary>
public sealed class TakeoverTests
{
    private const string Marker = "data/proxy";
    private const string Database = "data/member/snap/db";
    private const string OldDatabase = Database + ".before-takeover";

    /// <summary>
    /// Two of five members start first on etcd's data directories. They agree on the higher of their terms, but must
    /// leave the directories usable by etcd. The other three members have longer logs.
    /// </summary>
    [Fact]
    public void Minority_KeepsTheWayBackOpen_UntilTheOthersCome()
    {
        var cluster = Stopped(seed: 1, (8, 6, 2), (9, 9, 3), (30, 25, 3), (30, 28, 3), (31, 20, 3));
        var first = cluster.Members.Take(2).ToList();
        first.ForEach(member => member.Start());
        cluster.Run(TimeSpan.FromSeconds(30));
        first
            .Select(member => (member.Status.Term.Value, TakeoverFiles.Find(member.Disk, Places)))
            .Should()
            .AllBeEquivalentTo((3UL, DirectoryOwner.Etcd));

        foreach (var member in cluster.Members.Skip(2))
            member.Start();
        var leader = cluster.Leader();
        cluster.AwaitOk(leader, leader.Put("after", "v"));
        cluster.UntilConverged();
        foreach (var member in cluster.Members)
        {
            (member.Get("k6"), member.Get("k30"), member.Get("after"), member.CurrentRevision)
                .Should()
                .Be(("v", "v", "v", leader.CurrentRevision));
            TakeoverFiles.Find(member.Disk.CopyOfDurable(), Places).Should().Be(DirectoryOwner.TakenOver);
        }
    }

    [Fact]
    public void LastMembers_AfterTheirConversion_WaitForNoElectionTimeout()
    {
        var cluster = Stopped(seed: 8, (8, 6, 2), (30, 25, 2), (30, 28, 2));
        cluster.Members[0].Start();
        cluster.Run(TimeSpan.FromSeconds(5));
        foreach (var member in cluster.Members.Skip(1))
            member.Start();
        cluster.Run(TimeSpan.FromMilliseconds(600));
        cluster.Members.Should().ContainSingle(member => member.Status.IsLeader);
    }

    /// <summary>
    /// The member that starts last gets a snapshot that includes the leader's last entry, so it neither votes nor
    /// appends. Installing the snapshot must therefore mark etcd's directory as taken over.
    /// </summary>
    [Fact]
    public void LateMember_TakesOver_WhenItInstallsASnapshot()
    {
        var cluster = Stopped(seed: 2, (8, 6, 2), (30, 25, 2), (30, 28, 2));
        var late = cluster.Members[0];
        foreach (var member in cluster.Members.Skip(1))
            member.Start();
        cluster.Leader();
        cluster.Run(TimeSpan.FromSeconds(5));
        late.Start();
        cluster.Until(() => late.Get("k30") is not null, "the snapshot");
        late.Disk.Exists(Marker).Should().BeTrue();
        cluster
            .Members.Select(member => TakeoverFiles.IsCopy(member.Disk.CopyOfDurable(), Places))
            .Should()
            .Equal(true, false, false);
    }

    [Fact]
    public void Member_ThatWentBackToEtcd_IsConvertedAgain()
    {
        var cluster = Stopped(seed: 3, (8, 6, 2), (8, 6, 2), (8, 6, 2));
        var member = cluster.Members[0];
        member.Start();
        cluster.Run(TimeSpan.FromSeconds(5));
        member.Kill();
        Files(cluster, member, (20, 15, 4)).WriteTo(member.Disk);
        member.Start();
        cluster.Until(() => member.Get("k20") is not null, "what etcd wrote meanwhile");
        member.Status.Term.Should().Be(new Term(4));
    }

    /// <summary>
    /// Each disk call of a start and a first write fails in turn. etcd's files must survive, and the next start must
    /// have every key.
    /// </summary>
    [Theory]
    [InlineData(DiskFault.CrashBefore)]
    [InlineData(DiskFault.CrashAfter)]
    [InlineData(DiskFault.FailNoSpace)]
    [Trait("Tier", "e2e")]
    public void Fault_AtAnyCall_LosesNothing(DiskFault fault)
    {
        var owners = new HashSet<DirectoryOwner>();
        var isReached = true;
        for (var nth = 1; isReached; nth++)
        {
            var cluster = Stopped((ulong)nth, (10, 5, 2));
            var member = cluster.Members[0];
            var before = EtcdFiles(member);
            var faultAt = member.Disk.Calls + nth;
            member.Disk.FaultOnce(nth, fault);
            member.Start();
            cluster.Until(() => !member.IsAlive || member.Status.IsLeader, "a leader");
            var put = member.IsAlive ? member.Put("new", "v") : RequestId.None;
            cluster.Until(() => !member.IsAlive || member.Answers.TryGet(put, out _), "an answer");
            var isAcknowledged = member.Answers.TryGet(put, out var reply) && reply.Error is null;
            isReached = member.Disk.Calls >= faultAt;
            member.LosePower(nth % 2 == 0 ? PowerLoss.KeepSome : PowerLoss.LoseAll);

            EtcdFiles(member).Should().Equal(before);
            owners.Add(TakeoverFiles.Find(member.Disk, Places));
            (member.Disk.Exists(Marker) || !member.Disk.Exists(OldDatabase))
                .Should()
                .BeTrue($"call {nth}: etcd must find its database");
            (EtcdRemains.HasNote(member.Disk, Places) || !isAcknowledged)
                .Should()
                .BeTrue($"call {nth}: the database lacks an acknowledged write");
            (member.Disk.Exists(Marker) || !isAcknowledged)
                .Should()
                .BeTrue($"call {nth}: etcd must not start without an acknowledged write");
            member.Start();
            cluster.AwaitOk(cluster.Leader(), member.Read());
            (member.Get("k2"), member.Get("k10"), member.Get("new") is not null || !isAcknowledged)
                .Should()
                .Be(("v", "v", true), $"call {nth}");
            EtcdRemains.HasNote(member.Disk, Places).Should().BeTrue($"call {nth}");
            EtcdFiles(member).Should().Equal(before);
        }

        owners.Should().BeEquivalentTo([DirectoryOwner.Etcd, DirectoryOwner.TakenOver]);
    }

    [Fact]
    public void FullDisk_IsExplained_AndTheSpaceIsGivenBack()
    {
        var member = Stopped(seed: 4, (10, 5, 2)).Members[0];
        var used = member.Disk.UsedBytes;
        member.Disk.CapacityBytes = used + Places.Wal.SegmentBytes + 10;
        member.Start();
        member.EndedBecause.Should().Contain("the conversion needs up to 67 MB: free that space, or start etcd again");
        member.Disk.UsedBytes.Should().Be(used);
    }

    [Theory]
    [InlineData(Marker, "data/proxy was deleted, so etcd may have run since")]
    [InlineData("data/member/snap/kvstore", "its store data/member/snap/kvstore is missing")]
    [InlineData("data/member/snap/kvstore " + Marker, "its store data/member/snap/kvstore is missing")]
    [InlineData("data/member/snap/kvstore data/member/wal/kvstore", "its store data/member/snap/kvstore is missing")]
    [InlineData("data/member/wal/kvstore", "the log is missing")]
    [InlineData("data/member/snap/kvstore data/member/wal/kvstore " + Marker, $"rename {OldDatabase} to {Database}")]
    public void PartsOfATakeover_ThatAreLost_NeverBringBackEtcdsData(string lost, string expected)
    {
        var (_, member) = TakenOver();
        foreach (var path in lost.Split(' '))
        {
            member.Disk.Delete(path);
            member.Disk.DeleteDirectory(path);
        }

        member.Start();
        member.EndedBecause.Should().Contain(expected).And.NotContain("delete data/");
    }

    [Fact]
    public void Database_ThatAnEarlierReleaseLeftInPlace_IsRetiredAtTheNextStart()
    {
        var (_, member) = TakenOver();
        member.Disk.Rename(OldDatabase, Database);
        var database = member.Disk.ReadAll(Database);
        EtcdRemains.IsOutdatedDatabase(member.Disk, Places.StoreDirectory, "db").Should().BeTrue();
        member.Start();
        EtcdRemains.HasNote(member.Disk.CopyOfDurable(), Places).Should().BeTrue();
        member.Disk.ReadAll(OldDatabase).Should().Equal(database);
    }

    [Fact]
    public void Remedy_ThatGivesUpKvStoresData_BringsEtcdsBack()
    {
        var (cluster, member) = TakenOver();
        member.Disk.Delete(Marker);
        member.Start();
        member
            .EndedBecause.Should()
            .Contain(
                $"move data/member/snap/kvstore and data/member/wal/kvstore away, and rename {OldDatabase} to {Database}"
            );
        member.Disk.DeleteDirectory("data/member/snap/kvstore");
        member.Disk.DeleteDirectory("data/member/wal/kvstore");
        member.Disk.Rename(OldDatabase, Database);
        member.Start();
        cluster.AwaitOk(cluster.Leader(), member.Read());
        (member.Get("k10"), member.Get("new")).Should().Be(("v", null));
    }

    [Theory]
    [InlineData("snap/db.tmp.123456")]
    [InlineData("snap/tmp123456")]
    [InlineData("snap/0000000000000014.snap.db")]
    [InlineData("snap/0000000000000002-0000000000000005.snap.broken")]
    [InlineData("wal/0000000000000000-0000000000000000.wal.broken")]
    [InlineData("wal/1.tmp")]
    [InlineData("wal.tmp/0000000000000000-0000000000000000.wal")]
    [InlineData("wal.broken.20260101.120000.5/0000000000000000-0000000000000000.wal")]
    public void Removal_OfAnyFileThatEtcdLeft_IsDueAndComplete(string name)
    {
        var disk = TakenOver().Member.Disk;
        var path = "data/member/" + name;
        TakeoverFiles.CanRemoveEtcdFiles(disk, Places).Should().BeFalse("the member has not compared its state");
        TakeoverFiles.MarkCompared(disk, Places);
        TakeoverFiles.RemoveEtcdFiles(disk, Places);
        var kept = disk.List(Places.MemberDirectory);
        disk.CreateDirectory(path[..path.LastIndexOf('/')]);
        disk.WriteAll(path, "old"u8);

        TakeoverFiles.CanRemoveEtcdFiles(disk, Places).Should().BeTrue();
        TakeoverFiles.RemoveEtcdFiles(disk, Places).Should().Be(3);
        TakeoverFiles.CanRemoveEtcdFiles(disk, Places).Should().BeFalse();
        disk.List(Places.MemberDirectory).Should().Equal(kept);
        disk.List(Places.StoreDirectory).Should().Equal("db", "kvstore");
        disk.List(Places.WalDirectory).Should().Equal("kvstore");
    }

    [Fact]
    public void Removal_InterruptedAtAnyCall_LeavesTheMemberWhole()
    {
        var isDone = false;
        for (var nth = 1; !isDone; nth++)
        {
            var (cluster, member) = TakenOver();
            TakeoverFiles.MarkCompared(member.Disk, Places);
            member.Disk.FaultOnce(nth, DiskFault.CrashAfter);
            isDone = Record.Exception(() => TakeoverFiles.RemoveEtcdFiles(member.Disk, Places)) is null;
            member.LosePower(PowerLoss.KeepSome);
            member.Start();
            cluster.AwaitOk(cluster.Leader(), member.Read());
            member.Get("new").Should().Be("v");
            TakeoverFiles.RemoveEtcdFiles(member.Disk, Places);
            member.Disk.List(Places.WalDirectory).Should().Equal("kvstore");
            member.Disk.List(Places.StoreDirectory).Should().Equal("db", "kvstore");
            EtcdRemains.HasNote(member.Disk, Places).Should().BeTrue();
        }
    }

    [Fact]
    public void Removal_BeforeTheTakeover_IsRefused()
    {
        var member = Stopped(seed: 6, (8, 6, 2), (8, 6, 2), (8, 6, 2)).Members[0];
        member.Start();
        Invoking(() => TakeoverFiles.RemoveEtcdFiles(member.Disk, Places))
            .Should()
            .ThrowExactly<StorageException>()
            .WithMessage("*still the member's data");
    }

    [Fact]
    public void Removal_BeforeTheComparison_IsRefused()
    {
        var (_, member) = TakenOver();
        var before = EtcdFiles(member);
        Invoking(() => TakeoverFiles.RemoveEtcdFiles(member.Disk, Places))
            .Should()
            .ThrowExactly<StorageException>()
            .WithMessage("*may still be needed*");
        EtcdFiles(member).Should().Equal(before);
    }

    [Fact]
    public void Marker_ForAConversionThatWasDeleted_IsNotWritten()
    {
        var member = Stopped(seed: 6, (8, 6, 2), (8, 6, 2), (8, 6, 2)).Members[0];
        Invoking(() => TakeoverFiles.Take(member.Disk, Places))
            .Should()
            .ThrowExactly<StorageException>()
            .WithMessage("*start again to convert them");
        member.Disk.Exists(Marker).Should().BeFalse();
    }

    [Fact]
    public void OwnDirectory_WithAStrayDatabaseOfEtcd_IsOpened_ButNotWithEtcdsLog()
    {
        var cluster = TestCluster.Found(1, seed: 7);
        var disk = cluster.Leader().Disk;
        disk.WriteAll(Database, "bolt"u8);
        TakeoverFiles.Find(disk, Places).Should().Be(DirectoryOwner.KvStore);
        new EtcdLogWriter(member: 1).WriteTo(disk, "other");
        Invoking(() => TakeoverFiles.Find(disk, Places with { WalDirectory = "other" }))
            .Should()
            .ThrowExactly<StorageException>()
            .WithMessage("other has a log of etcd*");
    }

    private static (TestCluster Cluster, TestMember Member) TakenOver()
    {
        var cluster = Stopped(seed: 5, (10, 5, 2));
        var member = cluster.Members[0];
        member.Start();
        cluster.AwaitOk(cluster.Leader(), member.Put("new", "v"));
        member.Kill();
        return (cluster, member);
    }

    /// <summary>
    /// Creates stopped members with etcd's files, each from its last log index, applied index and term.
    /// </summary>
    private static TestCluster Stopped(ulong seed, params (ulong Last, ulong Applied, ulong Term)[] states)
    {
        var cluster = TestCluster.Founded(states.Length, seed);
        foreach (var (member, state) in cluster.Members.Zip(states))
        {
            Files(cluster, member, state).WriteTo(member.Disk);
            member.Plan = BootstrapPlan.Restart;
            member.BeforeStart = PrepareTakeover;
        }

        return cluster;
    }

    private static EtcdMember Files(
        TestCluster cluster,
        TestMember member,
        (ulong Last, ulong Applied, ulong Term) state
    )
    {
        var etcd = new EtcdMember(member.Id.Value, [.. cluster.Members.Select(founder => founder.Id.Value)]).PutUpTo(
            state.Last
        );
        etcd.Log.Save(state.Term, cluster.Members[^1].Id.Value, Math.Min(state.Last, 30));
        etcd.Applied = state.Applied;
        return etcd;
    }

    private static (NodePlatform, NodeOptions) PrepareTakeover(NodePlatform platform, NodeOptions options)
    {
        void Take() => TakeoverFiles.Take(platform.Files, options);
        var files = platform.Files;
        platform = platform with { BeforeAdopt = () => TakeoverFiles.MarkCopied(files, options) };
        if (TakeoverFiles.Find(platform.Files, options) == DirectoryOwner.TakenOver)
        {
            Take();
            return (platform, TakeoverFiles.InUse(platform.Files, options));
        }

        // A simulated store is not on the simulated disk, so deleting its directory does not delete it.
        platform.Stores.Destroy(TakeoverFiles.Converted(options).StoreDirectory + "/db-1");
        EtcdDirectory.Read(platform.Files, options).Convert(platform.Stores, static _ => { });
        return (
            platform with
            {
                BeforePromise = Take,
            },
            TakeoverFiles.InUse(platform.Files, options) with
            {
                ElectsEarly = true,
            }
        );
    }

    private static byte[] EtcdFiles(TestMember member) =>
        [
            .. member.Disk.ReadAll(member.Disk.Exists(OldDatabase) ? OldDatabase : Database),
            .. member.Disk.ReadAll(EtcdLogWriter.PathOf(Places.WalDirectory, 0)),
        ];
}
