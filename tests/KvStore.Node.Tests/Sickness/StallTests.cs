using Google.Protobuf;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Simulation;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>Tests how a member detects that its own work has stalled (N-10).</summary>
public sealed class StallTests
{
    private static readonly TimeSpan _minute = TimeSpan.FromMinutes(1);

    [Theory]
    [InlineData("consensus", StallKind.Consensus)]
    [InlineData("log", StallKind.Log)]
    [InlineData("apply", StallKind.Apply)]
    [InlineData("watch", StallKind.Watch)]
    public void Lane_ThatHangs_IsNamedAfterAnElectionTimeout_UntilItGoesOn(string lane, StallKind kind)
    {
        var (cluster, leader, followers) = SickMemberTests.Three();
        var member = followers[0];
        member.Process.Hang(_minute, lane);
        cluster.AwaitOk(leader, leader.Put("a", "1"));
        cluster.Run(TimeSpan.FromSeconds(0.8));
        member.Node!.Stall.Should().BeNull();
        cluster.Run(TimeSpan.FromSeconds(4.7));
        (member.Node.Stall?.Kind, member.Node.Stall?.Duration.Seconds).Should().Be((kind, 5));
        leader.Node!.Stall.Should().BeNull();

        member.Process.Resume();
        cluster.Run(TimeSpan.FromSeconds(0.3));
        member.Node.Stall.Should().BeNull();
    }

    /// <summary>
    /// A member that cannot store its snapshot applies nothing, although its Log and Apply threads are idle.
    /// </summary>
    [Fact]
    public void Snapshot_ThatCannotBeStored_IsAStall()
    {
        var (cluster, leader, followers) = SickMemberTests.Three(static options =>
            options with
            {
                CatchUpEntries = 5,
                CompactLogEvery = 5,
            }
        );
        var member = followers[0];
        cluster.Isolate(member);
        for (var i = 0; i < 30; i++)
            cluster.AwaitOk(leader, leader.Put("a", "1"));
        member.Process.Hang(_minute, "background");
        cluster.Run(TimeSpan.FromSeconds(10));
        member.Node!.Stall.Should().BeNull();

        cluster.Network.Heal();
        cluster.Run(TimeSpan.FromSeconds(7));
        (member.Node.Stall?.Kind).Should().Be(StallKind.Snapshot);
        member.Process.Resume();
        cluster.UntilConverged();
        cluster.Run(TestMember.TickInterval * 2);
        member.Node.Stall.Should().BeNull();
    }

    [Fact]
    public void Log_ThatHangsWithoutWork_IsNoStall()
    {
        var (cluster, leader, _) = SickMemberTests.Three();
        leader.Process.Hang(_minute, "log");
        cluster.Run(TimeSpan.FromSeconds(5));
        (leader.Node!.Stall, leader.Status.IsLeader).Should().Be((null, true));
    }

    [Fact]
    public void Leader_WhoseFollowersCannotSync_SaysThatNothingIsCommitted()
    {
        var (cluster, leader, followers) = SickMemberTests.Three();
        foreach (var follower in followers)
            follower.Process.Hang(_minute, "log");
        leader.Put("a", "1");
        cluster.Run(TimeSpan.FromSeconds(1.5));
        leader.Node!.Stall.Should().BeNull("a short pause must fail no health check");
        cluster.Run(TimeSpan.FromSeconds(1));
        (leader.Node!.Stall?.Text).Should().Be("no majority has stored new entries for 2s");
    }

    [Fact]
    public void Member_ThatIsFarBehind_SaysSo()
    {
        var (cluster, leader, followers) = SickMemberTests.Three(static options =>
            options with
            {
                CommitApplyGapMax = 20,
                ApplyBatchBytesMax = 1,
            }
        );
        followers[0].Process.LaneDelay = static lane => TimeSpan.FromSeconds(lane == "apply" ? 0.2 : 0);
        for (var i = 0; i < 50; i++)
            cluster.AwaitOk(leader, leader.Put("a", "1"));
        cluster.Run(TimeSpan.FromSeconds(1.5));
        (followers[0].Node!.Stall?.Kind).Should().Be(StallKind.Backlog);
    }

    [Fact]
    public void Process_ThatWasStopped_FindsNoStallWhenItGoesOn()
    {
        var vitals = new Vitals(new NodeOptions { DataDirectory = "any" });
        var status = new NodeStatus { Cluster = default, Self = default };
        var start = default(Instant) + _minute;
        var later = default(Instant) + (2 * _minute);
        vitals.Tick(start, status);
        (vitals.StallAt(later)?.Kind).Should().Be(StallKind.Consensus, "the ticks have stopped");
        vitals.Tick(later, status);
        vitals.StallAt(later).Should().BeNull();
    }

    /// <summary>Ticks continue while the store takes three seconds to write a batch.</summary>
    [Theory]
    [InlineData(1, false, true)]
    [InlineData(300, false, false)]
    [InlineData(300, true, true)]
    public void StoreWrite_ThatTakesLong_IsAStallUnlessItChangesManyKeys(int keys, bool onlyLooks, bool isStall)
    {
        var cluster = TestCluster.Found(1, seed: 1, static options =>
            options with
            {
                StepAllowance = TimeSpan.FromMilliseconds(10),
            }
        );
        var member = cluster.Leader();
        for (var i = 0; i < keys; i++)
            cluster.AwaitOk(member, member.Put($"k{i}", "1"));
        var found = new List<Stall?>();
        member.StoreOptions.BeforeCall = call =>
        {
            for (var tick = 1; call == StoreCall.Write && tick <= 30; tick++)
            {
                member.Node!.Vitals.Consensus.EndBatch();
                member.Node.Vitals.Watch.EndBatch();
                member.Node.Vitals.Tick(member.Process.Now + (tick * TestMember.TickInterval), member.Status);
                found.Add(member.Node.Stall);
            }
        };
        var all = new DeleteRangeRequest
        {
            Key = ByteString.CopyFromUtf8("k"),
            RangeEnd = ByteString.CopyFromUtf8("l"),
        };
        var first = new RangeRequest
        {
            Key = all.Key,
            RangeEnd = all.RangeEnd,
            Limit = 1,
        };
        var txn = new TxnRequest
        {
            Success = { new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8("a") } } },
        };
        txn.Success.Add(
            onlyLooks ? new RequestOp { RequestRange = first } : new RequestOp { RequestDeleteRange = all }
        );
        cluster.AwaitOk(member, member.Propose(CommandKind.Txn, txn.ToByteArray()));
        found.Should().HaveCount(30);
        (found[^1]?.Kind).Should().Be(isStall ? StallKind.Apply : null);
    }

    [Fact]
    public void Events_ForAWatchLaneThatHangs_AreDroppedAboveALimit()
    {
        var lane = new CountingLane();
        var outbox = new Outbox<WatchMessage>();
        var meter = new WorkMeter();
        outbox.Attach(lane);
        var feed = new EventFeed(new NodeOptions { DataDirectory = "any", BacklogBytesMax = 1000 }, outbox, meter);
        var batch = new CommittedBatch(new Revision(1), new Revision(2), default);
        for (var i = 0; i < 10; i++)
            feed.Send(batch, bytes: 400);
        lane.Messages.Should().Be(3);
        meter.EndBatch();
        feed.Send(batch, bytes: 400);
        lane.Messages.Should().Be(4);
    }

    private sealed class CountingLane : ILane<WatchMessage>
    {
        public int Messages { get; private set; }

        public bool TryPost(WatchMessage message, PostingThread poster = PostingThread.Caller) => ++Messages > 0;
    }
}
