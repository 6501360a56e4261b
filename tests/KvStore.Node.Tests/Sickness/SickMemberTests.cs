using KvStore.Protocol;

namespace KvStore.Node.Tests;

/// <summary>
/// Tests which member leads while members hang or are slow (RAFT-19), and how much a member that hangs keeps in memory
/// (RAFT-20).
/// </summary>
public sealed class SickMemberTests
{
    private static readonly TimeSpan _minute = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan _noticed = TimeSpan.FromSeconds(1.5);

    /// <summary>D9: if the leader's disk hangs, another member takes over, and no client reads stale data.</summary>
    [Theory]
    [InlineData("log")]
    [InlineData("apply")]
    public void Leader_ThatHangs_HandsOverAndServesNoOldData(string lane)
    {
        var (cluster, leader, followers) = Three();
        leader.Process.Hang(_minute, lane);
        cluster.AwaitOk(followers[0], followers[0].Put("a", "new"));
        cluster.Run(_noticed);
        followers.Should().ContainSingle(static member => member.Status.IsLeader);
        leader.Status.IsLeader.Should().BeFalse();

        cluster.Await(leader, leader.Read()).Error.Should().Be(EtcdErrors.Timeout);
        leader.Process.Resume();
        cluster.AwaitOk(leader, leader.Read());
        leader.Get("a").Should().Be("new");
    }

    [Fact]
    public void Leader_WhoseStoreHangsWhileAMemberIsDown_VotesForTheHealthyMember()
    {
        var (cluster, leader, followers) = Three();
        followers[1].Kill();
        leader.Process.Hang(_minute, "apply");
        cluster.Run(_noticed);
        followers[0].Status.IsLeader.Should().BeTrue();
    }

    [Fact]
    public void Leader_ThatHangsForLong_HandsOverAlthoughAFollowerIsSlow()
    {
        var (cluster, leader, followers) = Three();
        followers[1].Process.LaneDelay = static lane => TimeSpan.FromSeconds(lane == "log" ? 0.7 : 0);
        cluster.AwaitOk(followers[1], followers[1].Put("a", "1"));
        leader.Process.Hang(_minute, "log");
        for (var i = 0; i < 12; i++)
            cluster.AwaitOk(followers[1], followers[1].Put("a", "1"));
        followers[0].Status.IsLeader.Should().BeTrue();
    }

    [Fact]
    public void Follower_ThatHangs_IsNotElectedButVotes()
    {
        for (var sick = 0; sick < 2; sick++)
        {
            var (cluster, leader, followers) = Three();
            followers[sick].Process.Hang(_minute, "apply");
            cluster.Run(_noticed);
            leader.Process.Pause(_minute);
            cluster.Until(() => followers.Any(static member => member.Status.IsLeader), "a new leader");
            followers[1 - sick].Status.IsLeader.Should().BeTrue();
        }
    }

    [Theory]
    [InlineData("apply")]
    [InlineData("consensus")]
    public void Leader_ThatStops_PassesOverAMemberThatHangs(string lane)
    {
        for (var sick = 0; sick < 2; sick++)
        {
            var (cluster, leader, followers) = Three();
            followers[sick].Process.Hang(_minute, lane);
            cluster.Run(TimeSpan.FromSeconds(0.8));
            cluster.AwaitOk(leader, leader.Call(static (node, id) => node.TryAsk(id, NodeRequest.Stop)));
            leader.Status.Leader.Should().Be(followers[1 - sick].Id);
        }
    }

    [Fact]
    public void Transfer_ToAMemberThatHangs_IsRefused()
    {
        var (cluster, leader, followers) = Three();
        followers[0].Process.Hang(_minute, "apply");
        cluster.Run(_noticed);
        var transfer = leader.Call((node, id) => node.TryAsk(id, new NodeRequest.TransferLeadership(followers[0].Id)));
        cluster.Await(leader, transfer).Error.Should().Be(EtcdErrors.BadLeaderTransferee);
    }

    /// <summary>
    /// Before a membership change, the leader checks which members answer (a roll call). A hanging member must not
    /// count as available.
    /// </summary>
    [Fact]
    public void RollCall_DoesNotCountAMemberThatHangs()
    {
        var (cluster, leader, followers) = Three();
        followers[0].Process.Hang(_minute, "apply");
        cluster.Run(_noticed);
        var roll = new RollCall();
        cluster.AwaitOk(leader, leader.Call((node, id) => node.TryAsk(id, new NodeRequest.CallRoll(roll))));
        roll.Answering.Should().BeEquivalentTo([leader.Id, followers[1].Id]);
    }

    [Fact]
    public void AllDisksSlow_TheLeaderStays_AndIsReplacedIfItDies()
    {
        var (cluster, leader, followers) = Three();
        var term = leader.Status.Term;
        foreach (var member in cluster.Members)
            member.Process.LaneDelay = lane => TimeSpan.FromSeconds(lane == "log" ? (member == leader ? 3 : 2) : 0);
        for (var i = 0; i < 10; i++)
            cluster.AwaitOk(leader, leader.Put("a", "slow"));
        cluster.Members.Should().OnlyContain(member => member.Status.Term == term);

        leader.Kill();
        cluster.Until(() => followers.Any(static member => member.Status.IsLeader), "a leader on slow disks");
        var next = cluster.Leader();
        cluster.AwaitOk(next, next.Put("a", "still slow"));
    }

    [Theory]
    [InlineData(1, "log")]
    [InlineData(3, "log")]
    [InlineData(3, "apply")]
    [InlineData(3, "watch")]
    public void AllDisksHang_NoMemberSendsClientsAway_UntilAnotherIsHealthy(int count, string lane)
    {
        var cluster = TestCluster.Found(count, seed: 1);
        var leader = cluster.Leader();
        cluster.AwaitOk(leader, leader.Put("a", "old"));
        cluster.UntilConverged();
        foreach (var member in cluster.Members)
            member.Process.Hang(_minute, lane);
        leader.Put("a", "new");
        cluster.Run(_noticed);
        for (var tick = 0; tick < 100; tick++)
        {
            cluster.Run(TimeSpan.FromMilliseconds(100));
            cluster
                .Members.Select(static member => member.Node!.Stall)
                .Should()
                .OnlyContain(static stall => stall!.Value.IsHang && !stall.Value.SendsClientsAway);
        }

        // Resume one follower. The other follower can learn of this recovery only through the leader, which still
        // hangs.
        var sound = cluster.Members.FirstOrDefault(member => member != leader) ?? leader;
        sound.Process.Resume();
        cluster.Run(_noticed);
        cluster
            .Members.Where(member => member != sound)
            .All(static member => member.Node!.Stall is { SendsClientsAway: true })
            .Should()
            .BeTrue();
    }

    [Theory]
    [InlineData("log", true)]
    [InlineData("log", false)]
    [InlineData("apply", true)]
    [InlineData("watch", false)]
    public void Member_ThatHangsAlone_SendsClientsAway(string lane, bool leads)
    {
        var (cluster, leader, followers) = Three();
        var sick = leads ? leader : followers[0];
        sick.Process.Hang(_minute, lane);
        leader.Put("a", "new");
        cluster.Run(TimeSpan.FromSeconds(2.5));
        sick.Node!.Stall.Should().Match<Stall?>(static stall => stall!.Value.IsHang && stall.Value.SendsClientsAway);
    }

    [Theory]
    [InlineData("log")]
    [InlineData("apply")]
    public void Follower_ThatHangs_StopsTakingEntries_AndCatchesUpLater(string lane)
    {
        var (cluster, leader, followers) = Three(static options => options with { BacklogBytesMax = 10_000 });
        var before = followers[0].Status.LastIndex;
        followers[0].Process.Hang(_minute, lane);
        for (var i = 0; i < 100; i++)
            cluster.AwaitOk(leader, leader.Put("a", new string('v', 1000) + i));
        cluster.Run(TimeSpan.FromSeconds(5));
        (followers[0].Status.LastIndex - before).Should().BeInRange(10, 12);

        followers[0].Process.Resume();
        cluster.UntilConverged();
        followers[0].Get("a").Should().EndWith("99");
    }

    [Fact]
    public void Leader_ThatHangsWithoutASuccessor_StopsTakingProposals()
    {
        var cluster = TestCluster.Found(1, seed: 1, static options => options with { BacklogBytesMax = 10_000 });
        var leader = cluster.Leader();
        leader.Process.Hang(_minute, "apply");
        for (var i = 0; i < 11; i++)
            leader.Put("a", new string('v', 1000));
        cluster.Run(_noticed);
        cluster.Await(leader, leader.Put("b", "1")).Error.Should().Be(EtcdErrors.TooManyRequests);
    }

    internal static (TestCluster Cluster, TestMember Leader, TestMember[] Followers) Three(
        Func<NodeOptions, NodeOptions>? configure = null
    )
    {
        var cluster = TestCluster.Found(3, seed: 1, configure);
        var leader = cluster.Leader();
        cluster.Until(() => cluster.Members.All(static member => member.Status.IsPublished), "members that are ready");
        cluster.AwaitOk(leader, leader.Put("a", "old"));
        cluster.UntilConverged();
        return (cluster, leader, [.. cluster.Members.Where(member => member != leader)]);
    }
}
