using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Node.Tests;

/// <summary>
/// A snapshot is read from a copy of the store, which takes more disk space as the store changes. If the disk is too
/// full, the member must keep serving without that copy.
/// </summary>
public sealed class FullDiskTests
{
    public enum Place
    {
        Catalog,
        Checkpoint,
        Open,
    }

    [Theory]
    [InlineData(Place.Catalog)]
    [InlineData(Place.Checkpoint)]
    [InlineData(Place.Open)]
    public void CopyForACaller_NoSpace_IsRefusedAndTheMemberServesOn(Place place)
    {
        var cluster = TestCluster.Found(1, seed: 70);
        var member = cluster.Leader();
        cluster.AwaitOk(member, member.Put("k", "1"));
        Fill(member, place);
        var refused = new StoreCopy();
        cluster
            .Await(member, member.Call((node, id) => node.TryAsk(id, new NodeRequest.CopyStore(refused))))
            .Error!.Text.Should()
            .Match("kvstore: not enough disk space on this member to take a snapshot (?*); take the snapshot from *");
        member.Node!.TryAsk(RequestId.None, new NodeRequest.GiveBackCopy(refused)).Should().BeTrue();
        cluster.AwaitOk(member, member.Put("k", "2"));
        MakeSpace(member);
        var copy = new StoreCopy();
        cluster.AwaitOk(member, member.Call((node, id) => node.TryAsk(id, new NodeRequest.CopyStore(copy))));
        member.Node!.TryAsk(RequestId.None, new NodeRequest.GiveBackCopy(copy)).Should().BeTrue();
        cluster.Run(TimeSpan.FromSeconds(1));
        member.LosePower();
        member.Start();
        cluster.Leader();
        member.Get("k").Should().Be("2");
    }

    [Theory]
    [InlineData(Place.Catalog)]
    [InlineData(Place.Checkpoint)]
    [InlineData(Place.Open)]
    public void Snapshot_LeadersDiskIsFull_IsSentOnceSpaceIsFreed(Place place)
    {
        var cluster = TestCluster.Found(3, seed: 71, ShortLog);
        var (leader, late) = LeaveOneBehind(cluster);
        Fill(leader, place);
        late.Start();
        var failed = 0;
        cluster.Until(() => (failed = Failures(leader)) > 1, "a second attempt");
        var until = cluster.World.Now + TimeSpan.FromSeconds(10);
        cluster.Until(() => cluster.World.Now >= until, "ten seconds");
        // The leader backs off, instead of retrying the snapshot with every heartbeat.
        (Failures(leader) - failed).Should().BeInRange(3, 6);
        leader.Status.IsLeader.Should().BeTrue();
        MakeSpace(leader);
        cluster.UntilConverged();
        late.Get("k").Should().Be("after");
    }

    [Fact]
    public void Snapshot_ReceiversDiskIsFull_ArrivesOnceSpaceIsFreed()
    {
        foreach (var call in new[] { StoreCall.Open, StoreCall.Write, StoreCall.Flush })
        {
            var cluster = TestCluster.Found(3, seed: 72, ShortLog);
            var (leader, late) = LeaveOneBehind(cluster);
            late.Start();
            // Wait for the snapshot transfer to start, so that the injected fault hits the store being received, and
            // not the member's current store.
            if (call != StoreCall.Open)
                cluster.Until(
                    () => late.Traced.Exists(traced => traced.Kind == Primitives.TraceKind.SnapshotReceiveStarted),
                    "the beginning"
                );
            late.Stores.Options.BeforeCall = made =>
                _ = made == call ? throw new StorageException(StorageFailure.NoSpace, "no space left on device") : 0;
            cluster.Until(() => Failures(leader) > 0, $"a failure at {call}");
            late.IsAlive.Should().BeTrue(late.EndedBecause);
            MakeSpace(late);
            cluster.UntilConverged();
            late.Get("k").Should().Be("after");
        }
    }

    [Fact]
    public void SnapshotForALearner_ThatDidNotFit_IsFetchedEverMoreRarely_UntilItsDiskHasGrown()
    {
        var cluster = TestCluster.Found(1, seed: 73, ShortLog);
        var leader = cluster.Leader();
        for (var i = 0; i < 60; i++)
            cluster.AwaitOk(leader, leader.Put("k", "after"));
        var add = new MembershipRequest
        {
            Kind = MembershipRequestKind.AddLearner,
            Member = new MemberId(9),
            PeerUrls = ["http://m9:2380"],
        };
        cluster.AwaitOk(leader, leader.Call((node, id) => node.TryAsk(id, add)));
        var learner = cluster.Join(add.Member, "m9");
        learner.Disk.CapacityBytes = 10_000_000;
        learner.Stores.Options.BeforeCall = static call =>
            _ =
                call == StoreCall.Write
                    ? throw new StorageException(StorageFailure.NoSpace, "no space left on device")
                    : 0;

        cluster.Run(TimeSpan.FromMinutes(10));
        learner
            .Traced.Count(static traced => traced.Kind == TraceKind.SnapshotReceiveStarted)
            .Should()
            .Be(4, "it pauses for 15 s, one minute, four, and sixteen");
        Failures(leader).Should().BeInRange(4, 8, "one more offer may come before the leader hears of a pause");
        learner.Status.Suspension.Should().Be(Suspension.ForDisk);

        MakeSpace(learner);
        learner.Disk.CapacityBytes *= 2;
        cluster.Run(TimeSpan.FromSeconds(70));
        learner.Get("k").Should().Be("after");
        learner.Status.Suspension.Should().BeNull();
    }

    [Theory]
    [InlineData(StoreCall.Checkpoint)]
    [InlineData(StoreCall.Open)]
    public void CopyForACaller_OtherFailure_IsRefusedWithTheCause(StoreCall failing)
    {
        var cluster = TestCluster.Found(1, seed: 74);
        var member = cluster.Leader();
        Break(member, failing);
        var copying = member.Call(static (node, id) => node.TryAsk(id, new NodeRequest.CopyStore(new StoreCopy())));
        cluster.Await(member, copying).Error!.Text.Should().Contain("snapshot: broken; take the snapshot");
        cluster.AwaitOk(member, member.Put("k", "1"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void SnapshotForAMember_OtherFailure_IsLogged_AndEndsNoMember(bool isAtLeader)
    {
        var cluster = TestCluster.Found(3, seed: 75, ShortLog);
        var (leader, late) = LeaveOneBehind(cluster);
        late.Start();
        var broken = isAtLeader ? leader : late;
        Break(broken, StoreCall.Open);
        cluster.Until(() => HasLoggedTheCause(broken), "the cause in the log");
        MakeSpace(broken);
        cluster.UntilConverged();
        cluster.Alive.Should().HaveCount(3);
        late.Get("k").Should().Be("after");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void SnapshotForAMember_UnreadableCopy_IsDiscarded_AndTheLeaderTriesAgain(bool failsAtOnce)
    {
        var cluster = TestCluster.Found(3, seed: 76, ShortLog);
        var (leader, late) = LeaveOneBehind(cluster);
        leader.StoreOptions.BeforeScanStep = () =>
            _ = failsAtOnce || HasBegunToSend(leader) ? throw new StorageException("broken") : 0;
        late.Start();
        cluster.Until(() => HasLoggedTheCause(leader), "the cause in the log");
        ListsAStoreToRemove(leader).Should().BeFalse();
        leader.StoreOptions.BeforeScanStep = null;
        cluster.UntilConverged();
        cluster.Alive.Should().HaveCount(3);
        late.Get("k").Should().Be("after");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void SnapshotForAMember_SlowCopy_IsNoStall(bool isCopyForACaller)
    {
        var cluster = TestCluster.Found(3, seed: 77, ShortLog);
        var (leader, late) = LeaveOneBehind(cluster);
        late.Start();
        // Slow the receiver down, so that the leader's timer ticks before the first snapshot chunk is acknowledged.
        late.Process.LaneDelay = static _ => TestMember.TickInterval;
        if (isCopyForACaller)
        {
            cluster.Until(() => HasBegunToSend(leader), "a transfer");
            leader.Call(static (node, id) => node.TryAsk(id, new NodeRequest.CopyStore(new StoreCopy())));
        }

        leader.StoreOptions.BeforeCall = call =>
            leader.Process.Spend(TimeSpan.FromSeconds(call == StoreCall.Checkpoint ? 30 : 0));
        cluster.Until(
            () => leader.Traced.Exists(static traced => traced.Kind == TraceKind.SnapshotSendFinished),
            "the end of the transfer"
        );
        Failures(leader).Should().Be(0);
    }

    [Fact]
    public void SnapshotForAMember_SlowCopyThatFails_DoesNotUseUpTheBackoff()
    {
        var cluster = TestCluster.Found(3, seed: 78, ShortLog);
        var (leader, late) = LeaveOneBehind(cluster);
        leader.StoreOptions.BeforeCall = call =>
        {
            if (call == StoreCall.Checkpoint)
            {
                leader.Process.Spend(TimeSpan.FromSeconds(3));
                throw new StorageException("broken");
            }
        };
        late.Start();
        cluster.Until(() => Failures(leader) > 0, "a failure");
        cluster.Run(TimeSpan.FromSeconds(1.5));
        Failures(leader).Should().Be(1);
    }

    [Fact]
    public void Copy_ThatCannotBeRemoved_IsLogged_HindersNoStart_AndIsRemovedLater()
    {
        var cluster = TestCluster.Found(1, seed: 79);
        var member = cluster.Leader();
        var copy = new StoreCopy();
        cluster.AwaitOk(member, member.Call((node, id) => node.TryAsk(id, new NodeRequest.CopyStore(copy))));
        Break(member, StoreCall.Destroy);
        member.Node!.TryAsk(RequestId.None, new NodeRequest.GiveBackCopy(copy)).Should().BeTrue();
        cluster.Until(() => HasLoggedTheCause(member), "the cause in the log");

        member.Kill();
        member.Traced.Clear();
        member.Start();
        member.IsAlive.Should().BeTrue(member.EndedBecause);
        HasLoggedTheCause(member).Should().BeTrue();
        ListsAStoreToRemove(member).Should().BeTrue();

        MakeSpace(member);
        member.Kill();
        member.Start();
        ListsAStoreToRemove(member).Should().BeFalse();
    }

    private static bool HasBegunToSend(TestMember member) =>
        member.Traced.Exists(static traced => traced.Kind == TraceKind.SnapshotSendStarted);

    private static bool HasLoggedTheCause(TestMember member) =>
        member.Traced.Exists(static traced => traced.Detail?.Contains("broken", StringComparison.Ordinal) == true);

    private static bool ListsAStoreToRemove(TestMember member)
    {
        using var catalog = member.Disk.Open(StoreCatalog.FileOf("data/member/snap"));
        var bytes = new byte[catalog.Length];
        var read = catalog.ReadAt(0, bytes);
        return bytes.AsSpan(0, read).IndexOf("discard"u8) >= 0;
    }

    private static void Break(TestMember member, StoreCall failing) =>
        member.Stores.Options.BeforeCall = call => _ = call == failing ? throw new StorageException("broken") : 0;

    private static int Failures(TestMember member) =>
        member.Traced.Count(traced =>
            traced.Kind == Primitives.TraceKind.SnapshotSendFinished && traced.Detail?.Length > 0
        );

    private static NodeOptions ShortLog(NodeOptions options) =>
        options with
        {
            CatchUpEntries = 5,
            CompactLogEvery = 5,
            FlushAfterEntries = 10,
        };

    private static (TestMember Leader, TestMember Late) LeaveOneBehind(TestCluster cluster)
    {
        var leader = cluster.Leader();
        cluster.AwaitOk(leader, leader.Put("k", "before"));
        var late = cluster.Members.First(member => member != leader);
        cluster.UntilConverged();
        late.LosePower();
        for (var i = 0; i < 60; i++)
            cluster.AwaitOk(leader, leader.Put("k", "after"));
        return (leader, late);
    }

    private static void Fill(TestMember member, Place place)
    {
        if (place == Place.Catalog)
            member.Disk.Faults = (_, path) =>
                path.EndsWith("/stores.new", StringComparison.Ordinal) ? DiskFault.FailNoSpace : DiskFault.None;
        var full = place == Place.Checkpoint ? StoreCall.Checkpoint : StoreCall.Open;
        if (place != Place.Catalog)
            member.Stores.Options.BeforeCall = call =>
                _ = call == full ? throw new StorageException(StorageFailure.NoSpace, "no space left on device") : 0;
    }

    private static void MakeSpace(TestMember member)
    {
        member.Disk.Faults = static (_, _) => DiskFault.None;
        member.Stores.Options.BeforeCall = null;
    }
}
