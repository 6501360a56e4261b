using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>
/// N-9: a cluster's only member may serve linearizable reads without a read index (AnswersAlone). It may do so only
/// while readers can see every change that any client was told of.
/// </summary>
public sealed class LoneReadTests
{
    private static readonly TimeSpan _slowApply = TimeSpan.FromMilliseconds(50);

    [Fact]
    public void AnswersAlone_OfAnIdleMember_EndsWhenItStops()
    {
        var cluster = TestCluster.Found(1, seed: 1);
        var member = cluster.Leader();
        cluster.Until(() => member.Status.AnswersAlone, "a member that answers alone");
        cluster.AwaitOk(member, member.Call(static (node, id) => node.TryAsk(id, NodeRequest.Stop)));
        member.Status.AnswersAlone.Should().BeFalse();
    }

    [Fact]
    public void AnswersAlone_AfterARestart_WaitsUntilTheLogIsAppliedAgain()
    {
        var cluster = TestCluster.Found(1, seed: 2);
        var member = cluster.Leader();
        cluster.AwaitOk(member, member.Put("k", "answered"));
        member.LosePower();
        member.Start();
        SlowDownApply(member);
        cluster.Until(() => member.Status.IsLeader, "a leader");
        member.Get("k").Should().BeNull("the store had not flushed the put");
        cluster.Until(() => member.Status.AnswersAlone, "a member that answers alone");
        member.Get("k").Should().Be("answered");
    }

    [Fact]
    public void AnswersAlone_WhenALearnerIsAdded_EndsBeforeItHasAnEntry()
    {
        var cluster = TestCluster.Found(1, seed: 3);
        var member = cluster.Leader();
        cluster.Until(() => member.Status is { AnswersAlone: true, IsPublished: true }, "a member that answers alone");
        var add = new MembershipRequest
        {
            Kind = MembershipRequestKind.AddLearner,
            Member = new MemberId(9),
            PeerUrls = ["http://m9:2380"],
        };
        member.Call((node, id) => node.TryAsk(id, add));
        cluster.Until(() => member.Status.Members.Count == 2, "the learner in the status");
        member.Status.AnswersAlone.Should().BeFalse();
    }

    /// <summary>
    /// In a cluster of two, a put is committed right after the follower's removal. The leader applies slowly, so the
    /// removed follower acknowledges the put before the leader has applied it.
    /// </summary>
    [Fact]
    public void AnswersAlone_AfterTheOtherMemberIsRemoved_WaitsForWhatThatMemberAnswered()
    {
        var cluster = TestCluster.Found(2, seed: 4, static options => options with { ApplyBatchMax = 1 });
        cluster.Until(
            () => cluster.Members.All(member => member.Node is not null && member.Status.IsPublished),
            "publication"
        );
        cluster.Run(TimeSpan.FromSeconds(10));
        var leader = cluster.Leader();
        var other = cluster.Members.Single(member => member != leader);
        leader.Status.AnswersAlone.Should().BeFalse();
        SlowDownApply(leader);
        SlowDownApply(other);

        var before = leader.Status.CommitIndex;
        leader.Call(
            (node, id) =>
                node.TryAsk(id, new MembershipRequest { Kind = MembershipRequestKind.Remove, Member = other.Id })
        );
        cluster.Until(() => leader.Status.CommitIndex > before, "the committed removal");
        other.Process.LaneDelay = static _ => TimeSpan.FromMicroseconds(50);
        var put = other.Put("k", "answered");
        cluster.Until(() => leader.Status.CommitIndex > before.Next, "the committed put");

        cluster.Until(() => leader.Status.AnswersAlone, "a member that answers alone");
        leader.Get("k").Should().Be("answered");
        cluster.AwaitOk(other, put);
    }

    /// <summary>
    /// A request to list the leases is answered while a revocation is being applied. The list already lacks the revoked
    /// lease, but readers still see the lease's key.
    /// </summary>
    [Fact]
    public void AnswersAlone_WhileARevocationIsApplied_IsWithdrawn()
    {
        var cluster = TestCluster.Found(1, seed: 5);
        var member = cluster.Leader();
        cluster.AwaitOk(
            member,
            member.Propose(CommandKind.LeaseGrant, new LeaseGrantRequest { ID = 7, TTL = 60 }.ToByteArray())
        );
        cluster.AwaitOk(member, member.Put("k", "leased", lease: 7));
        cluster.Until(() => member.Status is { AnswersAlone: true, IsPublished: true }, "a member that answers alone");
        SlowDownApply(member);
        var before = member.Status.CommitIndex;
        member.Propose(CommandKind.LeaseRevoke, new LeaseRevokeRequest { ID = 7 }.ToByteArray());
        cluster.Until(() => member.Status.CommitIndex > before, "the committed revocation");

        var seen = new Dictionary<RequestId, (string? Value, bool AnswersAlone)>();
        member.Answers.Completed = request => seen[request] = (member.Get("k"), member.Status.AnswersAlone);
        var list = member.Call(static (node, id) => node.TryAsk(id, new NodeRequest.ListLeases(Caller.None)));
        LeaseLeasesResponse.Parser.ParseFrom(cluster.AwaitOk(member, list).Body.Span).Leases.Should().BeEmpty();
        seen[list].Should().Be(("leased", false));
    }

    private static void SlowDownApply(TestMember member) =>
        member.Process.LaneDelay = static lane => lane == "apply" ? _slowApply : TimeSpan.FromMicroseconds(50);
}
