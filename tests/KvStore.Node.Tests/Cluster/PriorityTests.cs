using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// After a delay, the leadership moves to the member with the highest priority. A member with a low priority can still
/// be elected (RAFT-22).
/// </summary>
public sealed class PriorityTests
{
    private static readonly TimeSpan _second = TimeSpan.FromSeconds(1);

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Leadership_MovesToTheHighestPriority_InOneStep(ulong seed)
    {
        var cluster = Found(seed, 1, 5, 9, 1, 1);
        cluster.Run(15 * _second);
        cluster.Leader().Name.Should().Be("m2");
        cluster.Run(700 * _second);
        (cluster.Leader().Name, Transfers(cluster) <= 1).Should().Be(("m2", true));
    }

    [Fact]
    public void MoveLeader_HoldsForFiveMinutes()
    {
        var cluster = LedByTheFirst(2, 1, 1);
        var preferred = cluster.Members[0];
        var other = cluster.Members[1];
        cluster.AwaitOk(
            preferred,
            preferred.Call((node, id) => node.TryAsk(id, new NodeRequest.TransferLeadership(other.Id)))
        );
        // A member's clock may be 2 % wrong.
        cluster.Run(290 * _second);
        cluster.Leader().Name.Should().Be(other.Name);
        cluster.Run(20 * _second);
        cluster.Leader().Name.Should().Be(preferred.Name);
    }

    [Fact]
    public void LinkThatFlaps_CausesTwoTransfersInTenMinutes()
    {
        var cluster = LedByTheFirst(2, 1, 1);
        var before = Transfers(cluster);
        for (var round = 0; round < 30; round++)
        {
            cluster.Isolate(cluster.Members[0]);
            cluster.Run(4 * _second);
            cluster.Network.Heal();
            cluster.Run(16 * _second);
        }

        (Transfers(cluster) - before).Should().Be(2);
        cluster.Run(600 * _second);
        cluster.Leader().Name.Should().Be("m0");
    }

    [Fact]
    public void PreferredMember_ThatIsOftenAway_GetsNoLeadership()
    {
        var cluster = LedByTheFirst(2, 1, 1);
        var before = Transfers(cluster);
        for (var round = 0; round < 20; round++)
        {
            cluster.Isolate(cluster.Members[0]);
            cluster.Run(3 * _second);
            cluster.Network.Heal();
            cluster.Run(8 * _second);
        }

        Transfers(cluster).Should().Be(before);
    }

    /// <summary>
    /// The member with the highest priority reaches only the leader, and two of five are no majority. So each
    /// leadership transfer to that member deposes the leader and elects nobody.
    /// </summary>
    [Fact]
    public void PreferredMember_ThatReachesOnlyTheLeader_IsTriedLessAndLessOften()
    {
        int[] priorities = [9, 2, 0, 0, 0];
        var cluster = Found(seed: 4, TimeSpan.FromSeconds(5), priorities);
        var preferred = cluster.Members[0];
        var leader = cluster.Members[1];
        foreach (var other in cluster.Members.Skip(2))
        {
            cluster.Network.Cut(preferred.Id, other.Id);
            cluster.Network.Cut(other.Id, preferred.Id);
        }

        cluster.Run(110 * _second);
        leader
            .Traced.Count(traced => traced.Kind == TraceKind.LeadershipTransferStarted)
            .Should()
            .Be(4, "the pauses are 1, 4, 16 and 64 seconds");

        cluster.Network.Heal();
        cluster.Run(70 * _second);
        cluster.Leader().Should().BeSameAs(preferred);
    }

    [Fact]
    public void UnfitLeader_PassesOverAMemberOnlyForTheFirstPause()
    {
        int[] priorities = [9, 2, 0, 0, 0];
        var cluster = Found(seed: 4, TimeSpan.FromSeconds(5), priorities);
        var preferred = cluster.Members[0];
        var leader = cluster.Members[1];
        foreach (var other in cluster.Members.Skip(2))
        {
            cluster.Network.Cut(preferred.Id, other.Id);
            cluster.Network.Cut(other.Id, preferred.Id);
        }

        cluster.Run(110 * _second);
        cluster.Network.Heal();
        var outvoted = new DigestVerdict(new LogIndex(10), Differs: true) { Outvotes = true };
        leader.Node!.Agreements.Record(preferred.Id, outvoted, []);
        var term = leader.Status.Term;
        cluster.Until(() => leader.Status.Term > term, "a transfer");

        cluster.Leader().Should().BeSameAs(preferred);
    }

    /// <summary>
    /// Only the member with priority 0 has the last committed entry, so no other survivor can win the election.
    /// </summary>
    [Fact]
    public void LastResort_LeadsIfNoOtherCan_AndThenHandsOver()
    {
        var cluster = LedByTheFirst(2, 1, 0);
        var first = cluster.Members[0];
        var second = cluster.Members[1];
        var last = cluster.Members[2];
        second.Kill();
        cluster.AwaitOk(first, first.Put("k", "committed"));
        first.Kill();
        cluster.Run(_second / 10);
        second.Start();
        cluster.Leader().Name.Should().Be(last.Name);
        cluster.Run(15 * _second);
        (cluster.Leader().Name, second.Get("k")).Should().Be((second.Name, "committed"));
    }

    [Theory]
    [InlineData(2, 1, 0)]
    [InlineData(2, 0, 1)]
    public void LastResort_LetsAnotherMemberStandFirst(params int[] priorities)
    {
        var cluster = LedByTheFirst(priorities);
        cluster.Members[0].Process.Pause(60 * _second);
        cluster.Run(3 * _second);
        cluster
            .Members.Skip(1)
            .Select(static member => member.Status.IsLeader)
            .Should()
            .Equal(priorities.Skip(1).Select(static priority => priority == 1));
    }

    [Theory]
    [InlineData(3, 2, 1)]
    [InlineData(3, 1, 2)]
    public void LeaderThatStops_HandsOverToTheNextPriority(params int[] priorities)
    {
        var cluster = LedByTheFirst(priorities);
        cluster.AwaitOk(
            cluster.Members[0],
            cluster.Members[0].Call(static (node, id) => node.TryAsk(id, NodeRequest.Stop))
        );
        cluster.Members[0].Kill();
        cluster.Leader().Should().BeSameAs(cluster.Members[Array.IndexOf(priorities, 2)]);
    }

    [Theory]
    [InlineData(3, 2, 1)]
    [InlineData(3, 1, 2)]
    public void LeaderThatIsRemoved_HandsOverToTheNextPriority(params int[] priorities)
    {
        var cluster = LedByTheFirst(priorities);
        var leader = cluster.Members[0];
        var next = cluster.Members[Array.IndexOf(priorities, 2)];
        cluster.AwaitOk(
            leader,
            leader.Call(
                (node, id) =>
                    node.TryAsk(id, new MembershipRequest { Kind = MembershipRequestKind.Remove, Member = leader.Id })
            )
        );
        cluster.Run(_second);
        next.Status.IsLeader.Should().BeTrue();
    }

    private static int Transfers(TestCluster cluster) =>
        cluster.Members.Sum(static member =>
            member.Traced.Count(static traced => traced.Kind == TraceKind.LeadershipTransferStarted)
        );

    /// <summary>
    /// Returns a cluster that its first member, m0, has led for so long that no earlier leadership transfer delays the
    /// next transfer.
    /// </summary>
    private static TestCluster LedByTheFirst(params int[] priorities)
    {
        var cluster = Found(seed: 4, priorities);
        cluster.Run(620 * _second);
        cluster.Leader().Name.Should().Be("m0");
        return cluster;
    }

    private static TestCluster Found(ulong seed, params int[] priorities) => Found(seed, hold: null, priorities);

    private static TestCluster Found(ulong seed, TimeSpan? hold, int[] priorities)
    {
        var cluster = TestCluster.Found(priorities.Length, seed, options =>
            options with
            {
                Priority = priorities[options.Name[1] - '0'],
                TransferHold = hold ?? options.TransferHold,
            }
        );
        cluster.Network.Priorities = id => priorities[cluster.Members.Single(member => member.Id == id).Name[1] - '0'];
        return cluster;
    }
}
