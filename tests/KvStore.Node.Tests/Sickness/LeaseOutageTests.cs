using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>N-11: time during which the cluster cannot answer keep-alives must not make a lease expire.</summary>
public sealed class LeaseOutageTests
{
    private const long Lease = 7;

    private static readonly TimeSpan _outage = TimeSpan.FromSeconds(30);

    [Theory]
    [InlineData("apply")]
    [InlineData("consensus")]
    [InlineData("process")]
    public void LoneMember_ThatHangs_KeepsItsLeases_AndLetsThemEndAfterwards(string part)
    {
        var cluster = TestCluster.Found(1, seed: 1);
        var leader = cluster.Leader();
        // Commit a put first: a lease that is granted with the leader's first entry lasts an election timeout longer.
        cluster.AwaitOk(leader, leader.Put("a", "1"));
        Grant(cluster, leader);
        if (part == "process")
            leader.Process.Pause(_outage);
        else
            leader.Process.Hang(_outage, part);
        cluster.Run(_outage + TimeSpan.FromSeconds(1));
        leader.Get("lock").Should().Be("held");
        cluster.Run(TimeSpan.FromSeconds(1.2));
        leader.Get("lock").Should().BeNull();
    }

    /// <summary>
    /// The leader notices the loss of its quorum only after one to two election timeouts. A revocation proposed
    /// meanwhile would stay in its log.
    /// </summary>
    [Fact]
    public void Leader_WhoseFollowersAreFrozen_RevokesNothing()
    {
        var (cluster, leader, followers) = SickMemberTests.Three();
        Grant(cluster, leader);
        cluster.Run(TimeSpan.FromSeconds(1.4));
        var last = leader.Status.LastIndex;
        foreach (var follower in followers)
            follower.Process.Pause(_outage);
        cluster.Run(TimeSpan.FromSeconds(5));
        leader.Status.LastIndex.Should().Be(last);
    }

    [Fact]
    public void Renewal_ThatWaitsAtALeaderWhoseLogHangs_IsRefusedWhenItHandsOver()
    {
        var (cluster, leader, followers) = SickMemberTests.Three();
        Grant(cluster, leader);
        leader.Process.Hang(_outage, "log");
        cluster.AwaitOk(followers[0], followers[0].Put("a", "1"));
        var asked = cluster.World.Now;
        var renewal = leader.Call(static (node, id) => node.TryAsk(id, new NodeRequest.KeepAlive(new LeaseId(Lease))));
        cluster.Await(leader, renewal).Error.Should().Be(EtcdErrors.LeaderChanged);
        (cluster.World.Now - asked).Should().BeLessThan(TimeSpan.FromSeconds(1.5));
    }

    private static void Grant(TestCluster cluster, TestMember leader)
    {
        cluster.AwaitOk(
            leader,
            leader.Propose(CommandKind.LeaseGrant, new LeaseGrantRequest { ID = Lease, TTL = 2 }.ToByteArray())
        );
        cluster.AwaitOk(leader, leader.Put("lock", "held", Lease));
    }
}
