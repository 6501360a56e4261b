using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Simulation;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>
/// A member gets a snapshot of the store if it needs entries that the log no longer has (C9, C10, R19, M8).
/// </summary>
public sealed class SnapshotTests
{
    private static NodeOptions ShortLog(NodeOptions options) =>
        options with
        {
            CatchUpEntries = 5,
            CompactLogEvery = 5,
            SnapshotChunkBytes = 256,
            SnapshotWindowChunks = 3,
            FlushAfterEntries = 10,
            OldStoreGrace = TimeSpan.FromSeconds(1),
        };

    [Fact]
    public void LateMember_GetsTheStore_AndGoesOnFromIt()
    {
        var cluster = TestCluster.Found(3, seed: 1, ShortLog);
        var (leader, late) = LeaveOneBehind(cluster);
        late.Start();
        cluster.UntilConverged();
        late.Traced.Should().Contain(traced => traced.Kind == TraceKind.SnapshotInstalled);
        late.Traced.Should().Contain(traced => traced.Kind == TraceKind.SnapshotReceiveFinished && traced.B > 100);
        AssertSameStore(cluster, leader, late);
        cluster.AwaitOk(late, late.Put("z", "9"));
        late.Get("z").Should().Be("9");
    }

    [Fact]
    public void OldStore_StaysOpen_UntilTheWatchLaneHasTheNewOne()
    {
        var cluster = TestCluster.Found(3, seed: 1, ShortLog);
        var (_, late) = LeaveOneBehind(cluster);
        late.Start();
        late.Process.Hang(TimeSpan.FromSeconds(30), "watch");
        cluster.Until(() => late.Traced.Any(traced => traced.Kind == TraceKind.SnapshotInstalled), "the snapshot");
        var destroyed = 0;
        late.Stores.Options.BeforeCall = call => destroyed += call == StoreCall.Destroy ? 1 : 0;

        cluster.Run(TimeSpan.FromSeconds(5));
        destroyed.Should().Be(0);
        cluster.Run(TimeSpan.FromSeconds(30));
        destroyed.Should().Be(1);
    }

    [Fact]
    public void LateMember_GetsTheLimits_AndRefusesAlike()
    {
        var cluster = TestCluster.Found(3, seed: 1, ShortLog);
        var (leader, late) = LeaveOneBehind(cluster);
        var limit = new Protocol.PrefixLimits.LimitSetRequest
        {
            Prefix = ByteString.CopyFromUtf8("limited/"),
            Bytes = 20,
        };
        cluster.AwaitOk(leader, leader.Propose(StateMachine.CommandKind.LimitSet, limit.ToByteArray()));
        for (var i = 0; i < 30; i++)
            cluster.AwaitOk(leader, leader.Put("limited/1", "value"));
        cluster.Run(TimeSpan.FromSeconds(5));
        late.Start();
        cluster.UntilConverged();
        late.Traced.Should()
            .NotContain(traced =>
                traced.Kind == TraceKind.EntryApplied && traced.A == (ulong)StateMachine.CommandKind.LimitSet
            );
        late.Node!.Limits.All.Should().ContainSingle();
        late.Node.IsCurrent(late.Node.Limits).Should().BeTrue();
        late.Node.IsCurrent(StateMachine.LimitTable.Empty).Should().BeFalse();
        foreach (var member in cluster.Members)
            cluster
                .Await(member, member.Put("limited/2", "v"))
                .Error!.Text.Should()
                .Contain("it would have 24 bytes, the limit is 20");
    }

    /// <summary>
    /// C15: a leader with a CORRUPT alarm sends no snapshot. Member ID 0 means that the alarm names no member.
    /// <see cref="UnfitLeaderTests"/> has the leader that it names.
    /// </summary>
    [Fact]
    public void Leader_WhoseDataMayBeWrong_SendsNone()
    {
        var cluster = TestCluster.Found(3, seed: 1, ShortLog);
        var (leader, late) = LeaveOneBehind(cluster);
        var alarm = new Protocol.Etcd.AlarmRequest
        {
            Action = Protocol.Etcd.AlarmRequest.Types.AlarmAction.Activate,
            MemberID = 0,
            Alarm = Protocol.Etcd.AlarmType.Corrupt,
        };
        cluster.AwaitOk(leader, leader.Propose(StateMachine.CommandKind.Alarm, alarm.ToByteArray()));
        cluster.Run(TimeSpan.FromSeconds(30));
        late.Start();
        cluster.Run(TimeSpan.FromSeconds(30));
        late.Traced.Should().NotContain(traced => traced.Kind == TraceKind.SnapshotInstalled);

        alarm.Action = Protocol.Etcd.AlarmRequest.Types.AlarmAction.Deactivate;
        cluster.AwaitOk(leader, leader.Propose(StateMachine.CommandKind.Alarm, alarm.ToByteArray()));
        cluster.UntilConverged();
        late.Traced.Should().Contain(traced => traced.Kind == TraceKind.SnapshotInstalled);
    }

    [Fact]
    public void LateMember_GetsTheFirstHistoryId()
    {
        var cluster = TestCluster.Found(3, seed: 1, ShortLog);
        var (leader, late) = LeaveOneBehind(cluster);
        for (var id = 7UL; id < 40; id++)
        {
            var proposed = new Protocol.Commands.MemberAttributes { History = id };
            cluster.AwaitOk(leader, leader.Propose(StateMachine.CommandKind.MemberAttributes, proposed.ToByteArray()));
        }

        cluster.Run(TimeSpan.FromSeconds(5));
        late.Start();
        cluster.UntilConverged();
        late.Traced.Should().Contain(traced => traced.Kind == TraceKind.SnapshotInstalled);
        cluster.Members.Select(member => member.Status.History).Should().Equal(7UL, 7UL, 7UL);
    }

    [Fact]
    public void Counters_AfterASnapshot_AreNotReset()
    {
        var cluster = TestCluster.Found(3, seed: 1, ShortLog);
        var leader = cluster.Leader();
        var late = cluster.Members.First(member => member != leader);
        for (var i = 0; i < 30; i++)
            cluster.AwaitOk(late, late.Put("k", "before"));
        var before = late.Node!.Applied.Counts.Writes.Puts;
        cluster.Isolate(late);
        for (var i = 0; i < 60; i++)
            cluster.AwaitOk(leader, leader.Put("k" + i, new string('v', i)));
        cluster.Run(TimeSpan.FromSeconds(5));
        cluster.Network.Heal();
        cluster.UntilConverged();
        late.Traced.Should().Contain(traced => traced.Kind == TraceKind.SnapshotInstalled);
        cluster.AwaitOk(late, late.Put("k", "after"));
        (before, late.Node.Applied.Counts.Writes.Puts).Should().Be((30, 31));
    }

    /// <summary>
    /// Snapshot chunks are lost, duplicated, damaged and reordered. The sender retransmits, and no wrong data is
    /// adopted.
    /// </summary>
    [Fact]
    public void Snapshot_OverAFaultyNetwork_ArrivesIntact()
    {
        for (var seed = 1UL; seed <= 6; seed++)
        {
            var cluster = TestCluster.Found(3, 10 + seed, ShortLog);
            var (leader, late) = LeaveOneBehind(cluster);
            cluster.Network.Faults = NetworkFaults.None with
            {
                DroppedPerMille = 50,
                DuplicatedPerMille = 50,
                CorruptedPerMille = 20,
                ReorderedPerMille = 100,
            };
            late.Start();
            cluster.Until(
                () => late.Traced.Exists(traced => traced.Kind == TraceKind.SnapshotInstalled),
                "the snapshot"
            );
            cluster.Network.Faults = NetworkFaults.None;
            cluster.UntilConverged();
            AssertSameStore(cluster, leader, late);
        }
    }

    /// <summary>
    /// C10, D11: a member crashes while it receives a snapshot. The test reads its data right after the restart, before
    /// a second snapshot can hide any damage.
    /// </summary>
    [Fact]
    public void Receiver_DyingAtAnyCallOfItsDiskOrStore_HasTheOldOrTheNewData()
    {
        var outcomes = new HashSet<bool>();
        var crashed = true;
        for (var nth = 1; crashed; nth++)
        {
            var cluster = TestCluster.Found(3, seed: 2, ShortLog);
            var (leader, late) = LeaveOneBehind(cluster);
            var calls = 0;
            late.Disk.Faults = (_, _) =>
                ++calls != nth ? DiskFault.None
                : nth % 2 == 0 ? DiskFault.CrashBefore
                : DiskFault.CrashAfter;
            late.Stores.Options.BeforeCall = _ =>
            {
                if (++calls == nth)
                    throw new SimulatedCrashException();
            };
            late.Start();
            cluster.Run(TimeSpan.FromSeconds(3));
            crashed = !late.IsAlive;
            late.Stores.Options.BeforeCall = null;
            late.LosePower(PowerLoss.KeepSome);

            late.Start();
            late.IsAlive.Should().BeTrue($"call {nth}: {late.EndedBecause}");
            var isNew = late.CurrentRevision == leader.CurrentRevision;
            var keys = Enumerable.Range(0, 20).Select(static i => "k" + i).ToList();
            var expected = keys.Select(
                (key, i) =>
                    isNew ? leader.Get(key)
                    : i + 2 <= late.CurrentRevision.Value ? "before"
                    : null
            );
            keys.Select(late.Get).Should().Equal(expected, $"it crashed at call {nth}");
            outcomes.Add(isNew);
            cluster.UntilConverged();
            AssertSameStore(cluster, leader, late);
        }

        outcomes.Should().HaveCount(2);
    }

    /// <summary>
    /// C9: every new log entry in this test is a put, so the snapshot's expected revision follows from its log index.
    /// </summary>
    [Fact]
    public void Snapshot_SentWhileTheLeaderWrites_HasTheDataOfItsIndex()
    {
        var cluster = TestCluster.Found(3, seed: 11, ShortLog);
        var (leader, late) = LeaveOneBehind(cluster);
        cluster.Run(TimeSpan.FromSeconds(1));
        var otherEntries = (long)leader.Status.AppliedIndex.Value - leader.CurrentRevision.Value;
        void Write()
        {
            leader.Put("busy", "v");
            leader.Process.After(TimeSpan.FromMilliseconds(1), Write);
        }

        Write();
        late.Start();
        cluster.Until(() => late.Traced.Exists(traced => traced.Kind == TraceKind.SnapshotInstalled), "the snapshot");

        var index = (long)late.Traced.Find(traced => traced.Kind == TraceKind.SnapshotInstalled).A;
        late.CurrentRevision.Value.Should().Be(index - otherEntries);
        leader
            .CurrentRevision.Value.Should()
            .BeGreaterThan(late.CurrentRevision.Value, "the leader wrote during the transfer");
    }

    /// <summary>
    /// C12: a member that catches up by snapshot never sees the log entries that enabled authentication or invalidated
    /// a token.
    /// </summary>
    [Fact]
    public void Users_InASnapshot_ArriveTogetherWithItsKeys()
    {
        var tokens = new Dictionary<string, HeldTokens>(StringComparer.Ordinal);
        var cluster = TestCluster.Found(3, seed: 12, options =>
            ShortLog(options) with
            {
                Applier = options.Applier with { Tokens = tokens[options.Name] = new HeldTokens() },
            }
        );
        var (leader, late) = LeaveOneBehind(cluster);
        (CommandKind Kind, IMessage Request)[] commands =
        [
            (
                CommandKind.UserAdd,
                new AuthUserAddRequest
                {
                    Name = "root",
                    Options = new() { NoPassword = true },
                }
            ),
            (CommandKind.UserGrantRole, new AuthUserGrantRoleRequest { User = "root", Role = "root" }),
            (CommandKind.AuthEnable, new AuthEnableRequest()),
        ];
        foreach (var (kind, request) in commands)
            cluster.AwaitOk(leader, leader.Propose(kind, request.ToByteArray()));
        late.Start();
        tokens[late.Name].Assign("former", "token");

        cluster.Until(() => late.Get("k19") is not null, "the keys of the snapshot");

        (late.Node!.Auth.IsEnabled, late.Node.Auth.Revision).Should().Be((true, leader.Node!.Auth.Revision));
        late.Node.Auth.UserNames.Should().Equal("root");
        tokens[late.Name].Users.Should().BeEmpty();
        late.LosePower();
        late.Start();
        (late.Node.Auth.IsEnabled, late.Get("k19")).Should().Be((true, leader.Get("k19")));
    }

    [Fact]
    public void Sender_StoppingMidway_IsFollowedByTheNextLeader()
    {
        for (var seed = 1UL; seed <= 5; seed++)
        {
            var cluster = TestCluster.Found(3, 30 + seed, ShortLog);
            var (leader, late) = LeaveOneBehind(cluster);
            late.Start();
            cluster.Until(
                () => late.Traced.Exists(traced => traced.Kind == TraceKind.SnapshotReceiveStarted),
                "the beginning"
            );
            leader.LosePower();
            cluster.Run(TimeSpan.FromSeconds(2));
            leader.Start();
            cluster.UntilConverged();
            AssertSameStore(cluster, leader, late);
        }
    }

    [Fact]
    public void Views_OpenedBeforeTheSwap_StayReadable()
    {
        var cluster = TestCluster.Found(3, seed: 3, options => ShortLog(options) with { FlushAfterEntries = 1 });
        var (leader, late) = LeaveOneBehind(cluster);
        late.Start();
        using (var view = late.Node!.OpenView())
        {
            var before = view.Current;
            cluster.UntilConverged();
            cluster.Run(TimeSpan.FromSeconds(5));
            view.Current.Should().Be(before);
            view.TryGet("k1"u8, Revision.Zero, out _).Should().BeTrue();
            late.CurrentRevision.Should().BeGreaterThan(before);
        }

        cluster.Run(TimeSpan.FromSeconds(5));
        AssertSameStore(cluster, leader, late);
    }

    private static (TestMember Leader, TestMember Late) LeaveOneBehind(TestCluster cluster)
    {
        var leader = cluster.Leader();
        for (var i = 0; i < 5; i++)
            cluster.AwaitOk(leader, leader.Put("k" + i, "before"));
        var late = cluster.Members.First(member => member != leader);
        cluster.Until(() => late.Status.AppliedIndex == leader.Status.AppliedIndex, "everybody's start");
        cluster.Run(TimeSpan.FromSeconds(1));
        late.LosePower();
        for (var i = 0; i < 60; i++)
            cluster.AwaitOk(leader, leader.Put("k" + (i % 20), new string('v', i) + i));
        return (leader, late);
    }

    private static void AssertSameStore(TestCluster cluster, TestMember left, TestMember right)
    {
        var hashes = new[] { left, right }
            .Select(member =>
                Convert.ToHexString(
                    cluster
                        .AwaitOk(
                            member,
                            member.Call(static (node, id) => node.TryAsk(id, new NodeRequest.HashKv(Revision.Zero)))
                        )
                        .Body.Span
                )
            )
            .ToList();
        hashes[1].Should().Be(hashes[0]);
        right.CurrentRevision.Should().Be(left.CurrentRevision);
    }

    private sealed class HeldTokens : ITokenAssignments
    {
        public List<string> Users { get; } = [];

        public void Assign(string user, string token) => Users.Add(user);

        public void RevokeUser(string user) => Users.Remove(user);

        public void RevokeAll() => Users.Clear();
    }
}
