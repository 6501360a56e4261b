namespace KvStore.Node.Tests;

/// <summary>Requests that a follower has forwarded to a frozen leader are resent to the next leader (N-12).</summary>
public sealed class FrozenLeaderTests
{
    private static readonly TimeSpan _frozen = TimeSpan.FromSeconds(5);

    [Fact]
    public void Writes_PassedToAFrozenLeader_AreAppliedOnceAndInOrder()
    {
        var (cluster, leader, followers) = SickMemberTests.Three();
        var member = followers[0];
        var before = leader.CurrentRevision;
        var frozen = cluster.World.Now;
        leader.Process.Pause(_frozen);
        var puts = new List<Primitives.RequestId>();
        // Keep writing, so that some puts arrive while there is no leader, and some just after the election.
        while (cluster.World.Now - frozen < TimeSpan.FromSeconds(1.5))
        {
            puts.Add(member.Put("a", $"{puts.Count}"));
            cluster.Run(TimeSpan.FromMilliseconds(1));
        }

        puts.Select(put => cluster.AwaitOk(member, put).Revision.Value)
            .Should()
            .Equal(puts.Select((_, i) => before.Value + i + 1));
        (cluster.World.Now - frozen).Should().BeLessThan(TimeSpan.FromSeconds(2));

        // When the old leader resumes, it receives the forwarded commands. They must not be applied again.
        cluster.Run(2 * _frozen);
        cluster.Members.Should().OnlyContain(any => any.CurrentRevision.Value == before.Value + puts.Count);
    }

    /// <summary>
    /// A lost put must not be resent once a later write is applied. Otherwise a client could give up a lock by deleting
    /// its key, and the resent put would create that key again.
    /// </summary>
    [Fact]
    public void Write_ThatWasLostBeforeALaterOneWasApplied_IsNotRepeated()
    {
        var (cluster, leader, followers) = SickMemberTests.Three();
        cluster.Network.Faults = new Simulation.NetworkFaults { DroppedPerMille = 1000 };
        followers[0].Put("a", "lost");
        cluster.Run(TimeSpan.FromMilliseconds(10));
        cluster.Network.Faults = Simulation.NetworkFaults.None;
        cluster.AwaitOk(followers[0], followers[0].Put("a", "later"));
        leader.Process.Pause(_frozen);
        cluster.Run(_frozen);
        followers[0].Get("a").Should().Be("later");
    }

    [Fact]
    public void Read_PassedToAFrozenLeader_IsAnsweredByTheNextOne()
    {
        var (cluster, leader, followers) = SickMemberTests.Three();
        var frozen = cluster.World.Now;
        leader.Process.Pause(_frozen);
        cluster.AwaitOk(followers[0], followers[0].Read());
        (cluster.World.Now - frozen).Should().BeLessThan(TimeSpan.FromSeconds(2));
    }
}
