using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.Node.Tests;

/// <summary>
/// Tests the status that a non-voting member reports, and how a read replica recovers after it has suspended its
/// service.
/// </summary>
public sealed class ReplicaTests
{
    private static readonly TimeSpan _second = TimeSpan.FromSeconds(1);

    [Fact]
    public void Replica_WhoseLeaderStepsDown_HasNoLeader_UntilTheNextOne()
    {
        var (cluster, leader, replica) = WithReplica();
        foreach (var voter in cluster.Members.Where(member => member != leader && member != replica))
            cluster.Isolate(voter);
        cluster.Until(() => !leader.Status.IsLeader, "the leader steps down");
        cluster.Run(1.5 * _second);
        replica.Status.HasLeader.Should().BeFalse();

        cluster.Network.Heal();
        cluster.AwaitOk(replica, replica.Put("k", "v"));
    }

    [Fact]
    public void Replica_ThatWasCutOff_FindsItsLeaderAgain_WithoutAnElection()
    {
        var (cluster, leader, replica) = WithReplica();
        var term = leader.Status.Term;
        cluster.Isolate(replica);
        cluster.Run(3 * _second);
        replica.Status.HasLeader.Should().BeFalse();

        cluster.Network.Heal();
        cluster.AwaitOk(replica, replica.Read());
        (replica.Status.Leader, replica.Status.Term).Should().Be((leader.Id, term));
    }

    [Fact]
    public void Replica_OfAnIdleCluster_KeepsItsLeader()
    {
        var (cluster, _, replica) = WithReplica();
        cluster.Run(30 * _second);
        (replica.Status.HasLeader, replica.Status.Counters.LeaderChanges).Should().Be((true, 1));
    }

    [Fact]
    public void SickVoter_ThatIsCutOff_HasNoLeader()
    {
        var cluster = TestCluster.Found(3, seed: 1);
        var leader = cluster.Leader();
        var sick = cluster.Members.First(member => member != leader);
        sick.Process.Hang(60 * _second, "apply");
        cluster.AwaitOk(leader, leader.Put("k", "v"));
        cluster.Run(3 * _second);
        sick.Status.Leader.Should().Be(leader.Id);

        cluster.Isolate(sick);
        cluster.Run(1.5 * _second);
        sick.Status.HasLeader.Should().BeFalse();
    }

    [Fact]
    public void Replica_WhoseDataDiffers_IsSuspendedInItsFirstStatus()
    {
        var (cluster, _, replica) = WithReplica();
        replica.Kill();
        replica.Disk.Create("data/member/differs").Dispose();
        replica.Start();
        replica.Status.Suspension.Should().NotBeNull();
        cluster.Run(_second);
        replica.Status.Suspension!.Reason.Should().StartWith(KvStoreErrors.DataDiffers);
    }

    /// <summary>
    /// A suspended read replica that refuses log entries needs a snapshot, even if the leader's log has all the missing
    /// entries.
    /// </summary>
    [Theory]
    [InlineData(true, 5)]
    [InlineData(false, 5)]
    [InlineData(false, 5000)]
    public void SuspendedReplica_ThatTheLogCannotHelp_GetsASnapshotOnRequest(bool takesEntries, ulong keptEntries)
    {
        var (cluster, leader, replica) = WithReplica(options =>
            options with
            {
                CatchUpEntries = keptEntries,
                CompactLogEvery = 5,
            }
        );
        Ask(
            replica,
            new NodeRequest.Suspend(
                new Suspension(Protocol.Conditions.SuspensionCause.Memory, "full", "wait", takesEntries)
            )
        );
        cluster.Run(_second);
        cluster.Isolate(replica);
        for (var i = 0; i < 30; i++)
            cluster.AwaitOk(leader, leader.Put("k", "missed"));
        cluster.Network.Heal();
        cluster.Run(5 * _second);
        replica.Get("k").Should().BeNull();

        Ask(leader, new NodeRequest.SendSnapshot(replica.Id));
        cluster.Until(() => replica.Get("k") == "missed", "the snapshot is installed");
        Ask(replica, new NodeRequest.Suspend(null));
        cluster.AwaitOk(replica, replica.Put("k", "back"));
    }

    [Fact]
    public void SuspendedReplica_ThatFollowsTheLog_GetsNoSnapshot()
    {
        var (cluster, leader, replica) = WithReplica();
        Ask(
            replica,
            new NodeRequest.Suspend(
                new Suspension(Protocol.Conditions.SuspensionCause.Memory, "full", "wait", TakesEntries: true)
            )
        );
        cluster.Run(_second);
        leader.Put("k", "v");
        Ask(leader, new NodeRequest.SendSnapshot(replica.Id));
        cluster.Run(_second);
        replica.Get("k").Should().Be("v");
        leader.Traced.Should().NotContain(static traced => traced.Kind == TraceKind.PeerNeedsSnapshot);
    }

    private static void Ask(TestMember member, NodeRequest request) =>
        member.Call((node, _) => node.TryAsk(RequestId.None, request));

    private static (TestCluster Cluster, TestMember Leader, TestMember Replica) WithReplica(
        Func<NodeOptions, NodeOptions>? configure = null
    )
    {
        var cluster = TestCluster.Found(3, seed: 1, configure);
        var leader = cluster.Leader();
        cluster.UntilConverged();
        var add = new MembershipRequest
        {
            Kind = MembershipRequestKind.AddLearner,
            Member = new MemberId(9),
            PeerUrls = ["http://m9:2380"],
            IsReadReplica = true,
        };
        cluster.AwaitOk(leader, leader.Call((node, id) => node.TryAsk(id, add)));
        var replica = cluster.Join(add.Member, "m9");
        cluster.Until(() => replica.Status is { IsReadReplica: true, IsPublished: true }, "the replica joins");
        cluster.UntilConverged();
        return (cluster, leader, replica);
    }
}
