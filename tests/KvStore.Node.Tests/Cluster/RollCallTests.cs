using KvStore.Protocol;

namespace KvStore.Node.Tests;

/// <summary>
/// C7: membership changes are checked against the members that answer now. Recent heartbeats are not enough, because
/// they include a member that has just died.
/// </summary>
public sealed class RollCallTests
{
    [Fact]
    public void Changes_RightAfterAMemberDied_AreRefusedExceptItsRemoval()
    {
        var cluster = TestCluster.Found(3, seed: 31);
        var leader = cluster.Leader();
        cluster.Until(() => cluster.Members.All(member => member.Status.IsPublished), "publication");
        cluster.Run(TimeSpan.FromSeconds(3));
        var dead = cluster.Members.First(member => member != leader);
        var live = cluster.Members.Last(member => member != leader);
        dead.Kill();

        Change(cluster, leader, new MembershipRequest { Kind = MembershipRequestKind.Remove, Member = live.Id })
            .Should()
            .Be(EtcdErrors.Unhealthy);
        Change(cluster, leader, new MembershipRequest { Kind = MembershipRequestKind.Remove, Member = leader.Id })
            .Should()
            .Be(EtcdErrors.Unhealthy);
        Change(cluster, leader, new MembershipRequest { Kind = MembershipRequestKind.Remove, Member = dead.Id })
            .Should()
            .BeNull();
        cluster.AwaitOk(leader, leader.Put("a", "1"));
    }

    /// <summary>
    /// A new leader has heard only from the members that voted for it, and assumes that the other members are alive.
    /// </summary>
    [Fact]
    public void RemovalOfALiveMember_WhileAnotherStaysDown_IsRefused()
    {
        var cluster = TestCluster.Found(3, seed: 32);
        cluster.Until(() => cluster.Members.All(member => member.Status.IsPublished), "publication");
        cluster.UntilConverged();
        foreach (var member in cluster.Members)
            member.Kill();
        foreach (var member in cluster.Members.Skip(1))
            member.Start();
        var leader = cluster.Leader();
        var live = cluster.Alive.First(member => member != leader);
        Change(cluster, leader, new MembershipRequest { Kind = MembershipRequestKind.Remove, Member = live.Id })
            .Should()
            .Be(EtcdErrors.Unhealthy);
    }

    [Fact]
    public void AllAnswer_TheRollCallTakesNoLongerThanTheirAnswers()
    {
        var cluster = TestCluster.Found(3, seed: 33);
        var leader = cluster.Leader();
        cluster.UntilConverged();
        var before = cluster.World.Now;
        var call = new RollCall();
        cluster.AwaitOk(leader, leader.Call((node, id) => node.TryAsk(id, new NodeRequest.CallRoll(call))));
        call.Answering.Should().HaveCount(3);
        (cluster.World.Now - before).Should().BeLessThan(TestMember.TickInterval);

        var follower = cluster.Members.First(member => member != leader);
        cluster
            .Await(follower, follower.Call((node, id) => node.TryAsk(id, new NodeRequest.CallRoll(call))))
            .Error.Should()
            .Be(EtcdErrors.NotLeader);
    }

    /// <summary>
    /// Changes the membership as the API does: the leader first checks which members answer now (a roll call).
    /// </summary>
    private static EtcdError? Change(TestCluster cluster, TestMember leader, MembershipRequest change)
    {
        var call = new RollCall();
        cluster.AwaitOk(leader, leader.Call((node, id) => node.TryAsk(id, new NodeRequest.CallRoll(call))));
        return cluster
            .Await(leader, leader.Call((node, id) => node.TryAsk(id, change with { Active = call.Answering })))
            .Error;
    }
}
