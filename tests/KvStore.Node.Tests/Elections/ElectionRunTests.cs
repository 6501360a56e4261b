namespace KvStore.Node.Tests;

/// <summary>Tests how long clients wait for a new leader.</summary>
public sealed class ElectionRunTests
{
    private static readonly TimeSpan _far = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// The survivors miss the leader at the same time, and a round trip takes a whole tick. Still, exactly one of them
    /// must campaign, without delay.
    /// </summary>
    [Theory]
    [InlineData(3)]
    [InlineData(5)]
    public void LeaderCutOff_MembersFarFromEachOther_TheNextLeadsWithoutASplitVote(int members)
    {
        var figures = new ElectionRun(seed: 1, members, _far, jitter: _far / 10).LoseLeaders(12, LeaderLoss.CutOff);
        figures.WithoutLeader.Should().HaveCount(12);
        figures.SplitVotes.Should().Be(0);
        // The outage lasts for the rest of an election timeout, plus two round trips.
        Assert.All(figures.WithoutLeader, static time =>
            time.Should()
                .BeGreaterThanOrEqualTo(TimeSpan.FromSeconds(0.9))
                .And.BeLessThanOrEqualTo(TimeSpan.FromSeconds(1.3))
        );
    }

    [Fact]
    public void LeaderCutOff_RoundTripsOf50Milliseconds_APutWaitsAtMost1200()
    {
        var run = new ElectionRun(seed: 1, members: 3, _far / 2, jitter: _far / 10);
        var figures = run.LoseLeaders(11, LeaderLoss.CutOff);
        figures.UntilPut.Order().ElementAt(5).Should().BeLessThanOrEqualTo(TimeSpan.FromSeconds(1.2));
    }

    /// <summary>
    /// Calls that require a leader wait for an election only if the member's status says that the leader was lost
    /// recently.
    /// </summary>
    [Fact]
    public void LeaderKilled_TheStatusSaysSinceWhen_UntilTheNextLeads()
    {
        var cluster = TestCluster.Found(3, seed: 1);
        var leader = cluster.Leader();
        cluster.UntilConverged();
        leader.Kill();
        cluster.Until(() => cluster.Alive.Any(static member => !member.Status.HasLeader), "a member without a leader");
        var member = cluster.Alive.First(static member => !member.Status.HasLeader);
        (member.Node!.Now - member.Status.LeaderLostAt).Should().BeCloseTo(TimeSpan.Zero, TestMember.TickInterval);
        cluster.Until(() => member.Status.HasLeader, "the next leader");
        member.Status.LeaderLostAt.Should().BeNull();
    }

    [Fact]
    public void LeaderChanges_CountEachNewLeaderOnce_AndNoLoss()
    {
        var cluster = TestCluster.Found(3, seed: 1);
        var leader = cluster.Leader();
        cluster.UntilConverged();
        cluster.Alive.Select(static member => member.Status.Counters.LeaderChanges).Should().Equal(1, 1, 1);
        leader.Kill();
        cluster.Until(
            () => cluster.Alive.All(member => member.Status.HasLeader && member.Status.Leader != leader.Id),
            "the next leader"
        );
        cluster.Alive.Select(static member => member.Status.Counters.LeaderChanges).Should().Equal(2, 2);
    }

    [Fact]
    public void LeaderEnded_MembersFarFromEachOther_TheNextLeadsWithoutASplitVote()
    {
        var figures = new ElectionRun(seed: 2, members: 3, _far, jitter: _far / 10).LoseLeaders(12, LeaderLoss.Ended);
        figures.SplitVotes.Should().Be(0);
        Assert.All(figures.WithoutLeader, static time =>
            time.Should().BeGreaterThanOrEqualTo(TimeSpan.Zero).And.BeLessThanOrEqualTo(TimeSpan.FromSeconds(1.3))
        );
    }

    /// <summary>Heartbeats that are up to three intervals late must not cause an election.</summary>
    [Fact]
    public void LeaderAlive_UnderJitter_IsNotReplaced() =>
        new ElectionRun(seed: 3, members: 3, _far, jitter: TimeSpan.FromMilliseconds(300))
            .Idle(TimeSpan.FromSeconds(60))
            .Should()
            .Be(0);
}
