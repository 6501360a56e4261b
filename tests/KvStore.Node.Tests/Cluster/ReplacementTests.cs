using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>
/// The leader promotes a learner automatically, as an additional voter or in place of a voter. After the first request,
/// the change must complete without a client.
/// </summary>
public sealed class ReplacementTests
{
    [Fact]
    public void AutoPromoted_Learner_BecomesAVoterWhenItHasCaughtUp()
    {
        var cluster = Published(3, seed: 1);
        var id = Add(cluster, cluster.Leader(), replaces: MemberId.None);
        cluster.Run(TimeSpan.FromSeconds(5));
        cluster
            .Leader()
            .Status.Members.Single(member => member.Id == id)
            .IsLearner.Should()
            .BeTrue("C5: it has not started");
        var joined = cluster.Join(id, "m9");
        UntilMembers(cluster, [.. cluster.Members.Select(member => member.Id)]);
        joined.Status.IsLearner.Should().BeFalse();
    }

    /// <summary>
    /// Simulates a learner that stops serving for lack of memory. After each restart it looks healthy for a few ticks,
    /// and then stops serving again.
    /// </summary>
    [Fact]
    public void AutoPromotedLearner_ThatIsOnlyBrieflyHealthy_GetsNoVote()
    {
        var cluster = Published(3, seed: 1);
        var joined = cluster.Join(Add(cluster, cluster.Leader(), replaces: MemberId.None), "m9");
        cluster.Until(() => joined.Node is not null && joined.Status.IsPublished, "its start");
        for (var round = 0; round < 5; round++)
        {
            joined.Call(
                static (node, id) =>
                    node.TryAsk(
                        id,
                        new NodeRequest.Suspend(
                            new Suspension(
                                Protocol.Conditions.SuspensionCause.Memory,
                                "full",
                                "wait",
                                TakesEntries: true
                            )
                        )
                    )
            );
            cluster.Run(TimeSpan.FromSeconds(2));
            joined.Call(static (node, id) => node.TryAsk(id, new NodeRequest.Suspend(null)));
            cluster.Run(TimeSpan.FromSeconds(0.4));
        }

        joined.Status.IsLearner.Should().BeTrue();
        UntilMembers(cluster, [.. cluster.Members.Select(member => member.Id)]);
    }

    /// <summary>The replaced member is the leader, a follower, or dead.</summary>
    [Theory]
    [InlineData("leader", 2)]
    [InlineData("follower", 3)]
    [InlineData("dead", 4)]
    public void ReplacedVoter_IsRemovedWithThePromotion(string whom, ulong seed)
    {
        var cluster = Published(3, seed);
        var leader = cluster.Leader();
        var old = whom == "leader" ? leader : cluster.Members.First(member => member != leader);
        if (whom == "dead")
            old.Kill();
        var id = Add(cluster, leader, old.Id);
        var rest = cluster.Members.Where(member => member != old).Select(member => member.Id).ToList();
        var joined = cluster.Join(id, "m9");
        var votersMin = int.MaxValue;
        cluster.World.RunUntil(
            () =>
            {
                if (cluster.Alive.FirstOrDefault(member => member.Status.IsLeader) is { } now)
                    votersMin = Math.Min(votersMin, now.Status.Members.Count(static member => !member.IsLearner));
                return cluster.Alive.All(member =>
                    Ids(member.Status).SequenceEqual(rest.Append(id).Order()) || member.Status.IsRemoved
                );
            },
            TestCluster.Patience
        );
        UntilMembers(cluster, [.. rest, id]);
        votersMin.Should().Be(3);
        (joined.Status.IsLearner, joined.Status.Members.Single(member => member.Id == id).Replaces)
            .Should()
            .Be((false, old.Id));
        if (whom != "dead")
            cluster.Until(() => old.Status.IsRemoved, "the replaced one's knowledge (C1)");
        var next = cluster.Leader();
        next.Should().NotBe(old);
        cluster.AwaitOk(next, next.Put("after", "1"));
    }

    /// <summary>
    /// Writes through a follower go on while the leader is replaced: it hands over first, so they wait no longer than
    /// an election.
    /// </summary>
    [Fact]
    public void ReplacedLeader_WritesPauseNoLongerThanAnElection()
    {
        var cluster = Published(3, seed: 5);
        var old = cluster.Leader();
        var follower = cluster.Members.First(member => member != old);
        var id = Add(cluster, old, old.Id);
        cluster.Join(id, "m9");
        var longest = TimeSpan.Zero;
        for (var i = 0; !old.Status.IsRemoved; i++)
        {
            var began = cluster.World.Now;
            cluster.AwaitOk(follower, follower.Put("k" + i, "v"));
            longest = longest > cluster.World.Now - began ? longest : cluster.World.Now - began;
        }

        longest.Should().BeLessThan(TimeSpan.FromSeconds(1), $"a write took {longest}");
        old.Traced.Should().Contain(traced => traced.Kind == TraceKind.LeadershipTransferStarted);
    }

    /// <summary>
    /// All members lose power while a replacement is in joint consensus. The change must complete, however much of it
    /// the stores had flushed.
    /// </summary>
    [Theory]
    [InlineData(6, 1)]
    [InlineData(7, 1)]
    [InlineData(8, 100_000)]
    [InlineData(9, 100_000)]
    public void PowerLostInTheMiddle_ItIsFinished(ulong seed, int flushAfterEntries)
    {
        var cluster = Published(3, seed, options => options with { FlushAfterEntries = (ulong)flushAfterEntries });
        var leader = cluster.Leader();
        var old = cluster.Members.First(member => member != leader);
        var id = Add(cluster, leader, old.Id);
        cluster.Join(id, "m9");
        cluster.Until(
            () =>
                cluster.Members.Any(member =>
                    member.Status.Members.Any(static info => info.Stage != MemberStage.Settled)
                ),
            "the joint membership"
        );
        foreach (var member in cluster.Members)
            member.LosePower();
        foreach (var member in cluster.Members)
            member.Start();
        UntilMembers(cluster, [.. cluster.Members.Where(member => member != old).Select(member => member.Id)]);
        cluster
            .Leader()
            .Status.Members.Should()
            .NotContain(static member => member.IsLearner || member.Stage != MemberStage.Settled);
    }

    /// <summary>
    /// The new member is the only incoming voter, but the old member has a longer log, so only the old member can win
    /// an election. If the new member considered itself alone, it would campaign at every tick, and its rising terms
    /// would keep the old member from campaigning.
    /// </summary>
    [Fact]
    public void OnlyMember_CutOffInTheMiddle_IsReplacedWhenItIsBack()
    {
        var cluster = Published(1, seed: 12, static options => options with { PreVote = false });
        var old = cluster.Leader();
        var id = Add(cluster, old, old.Id);
        var joined = cluster.Join(id, "m9");
        cluster.Until(
            () => joined.Status.Members.Any(static info => info.Stage != MemberStage.Settled),
            "the joint membership, at the new one"
        );
        cluster.Isolate(old);
        old.Put("a", "1");
        cluster.Run(TimeSpan.FromSeconds(5));
        cluster.Members.Should().NotContain(static member => member.Status.IsLeader);
        cluster.Network.Heal();
        UntilMembers(cluster, [id]);
        cluster.AwaitOk(joined, joined.Put("b", "1"));
    }

    /// <summary>
    /// A member that missed the start of joint consensus gets a snapshot with the joint configuration, and then the
    /// entry that leaves that configuration.
    /// </summary>
    [Fact]
    public void SnapshotInTheMiddle_CarriesBothSetsOfVoters()
    {
        var cluster = Published(3, seed: 10, options =>
            options with
            {
                CatchUpEntries = 1,
                CompactLogEvery = 1,
                FlushAfterEntries = 1,
            }
        );
        var leader = cluster.Leader();
        var others = cluster.Members.Where(member => member != leader).ToList();
        cluster.Isolate(others[1]);
        for (var i = 0; i < 20; i++)
            cluster.AwaitOk(leader, leader.Put("k" + i, "v"));
        var id = Add(cluster, leader, others[0].Id);
        var joined = cluster.Join(id, "m9");
        cluster.Until(
            () => leader.Status.Members.Any(static info => info.Stage != MemberStage.Settled),
            "the joint membership"
        );
        // With the new member cut off, the incoming voters need the returning member for a majority. So the membership
        // stays joint until that member has its snapshot.
        cluster.Network.Heal();
        cluster.Isolate(joined);
        cluster.Until(
            () => others[1].Status.Members.Any(info => info.Id == others[0].Id && info.Stage == MemberStage.Leaving),
            "the middle, there"
        );
        others[1].Traced.Should().Contain(static traced => traced.Kind == TraceKind.SnapshotInstalled);
        cluster.Network.Heal();
        UntilMembers(cluster, [leader.Id, others[1].Id, id]);
        cluster.Until(() => others[0].Status.IsRemoved, "the replaced one's knowledge");
    }

    /// <summary>
    /// A learner is added to replace a voter. Whichever RPC promotes the learner, the same membership change must
    /// remove that voter.
    /// </summary>
    [Fact]
    public void Successor_PromotedByHand_StillReplacesItsVoter()
    {
        var cluster = Published(3, seed: 11, options =>
            options with
            {
                AutoPromoteLagEntriesMax = 0,
                PromotePercent = 1,
            }
        );
        var leader = cluster.Leader();
        var old = cluster.Members.First(member => member != leader);
        var id = Add(cluster, leader, old.Id);
        cluster.Join(id, "m9");
        cluster.Until(() => cluster.Members[3].Status.IsPublished, "publication");
        cluster.Run(TimeSpan.FromSeconds(1));
        var reply = cluster.Await(
            leader,
            leader.Call(
                (node, request) =>
                    node.TryAsk(request, new MembershipRequest { Kind = MembershipRequestKind.Promote, Member = id })
            )
        );
        (reply.Error is null || reply.Error == EtcdErrors.MemberNotLearner)
            .Should()
            .BeTrue("asked for in time, or the leader was faster");
        UntilMembers(cluster, [.. cluster.Members.Where(member => member != old).Select(member => member.Id)]);
    }

    /// <summary>
    /// An operator removes a voter before the learner that is to replace it has caught up. The learner is then simply
    /// promoted.
    /// </summary>
    [Fact]
    public void ReplacedRemovedByHand_LearnerIsPromotedAlone()
    {
        var cluster = Published(3, seed: 12);
        var leader = cluster.Leader();
        var old = cluster.Members.First(member => member != leader);
        var id = Add(cluster, leader, old.Id);
        cluster.AwaitOk(
            leader,
            leader.Call(
                (node, request) =>
                    node.TryAsk(request, new MembershipRequest { Kind = MembershipRequestKind.Remove, Member = old.Id })
            )
        );
        cluster.Join(id, "m9");
        UntilMembers(cluster, [.. cluster.Members.Where(member => member != old).Select(member => member.Id)]);
    }

    /// <summary>An existing learner is chosen to replace a voter.</summary>
    [Fact]
    public void AdoptedLearner_ReplacesTheVoter()
    {
        var cluster = Published(3, seed: 13);
        var leader = cluster.Leader();
        var old = cluster.Members.First(member => member != leader);
        var id = Add(cluster, leader, replaces: MemberId.None, autoPromote: false);
        var joined = cluster.Join(id, "m9");
        cluster.Until(() => joined.Status.IsPublished, "publication");
        cluster.Run(TimeSpan.FromSeconds(5));
        joined.Status.IsLearner.Should().BeTrue("nobody asked for its promotion");
        cluster.AwaitOk(
            leader,
            leader.Call(
                (node, request) =>
                    node.TryAsk(
                        request,
                        new MembershipRequest
                        {
                            Kind = MembershipRequestKind.Adopt,
                            Member = id,
                            AutoPromote = true,
                            Replaces = old.Id,
                        }
                    )
            )
        );
        UntilMembers(cluster, [.. cluster.Members.Where(member => member != old).Select(member => member.Id)]);
    }

    private static TestCluster Published(int members, ulong seed, Func<NodeOptions, NodeOptions>? configure = null)
    {
        var cluster = TestCluster.Found(members, seed, configure);
        cluster.Until(
            () => cluster.Members.All(member => member.Node is not null && member.Status.IsPublished),
            "publication"
        );
        cluster.UntilConverged();
        cluster.Run(TimeSpan.FromSeconds(1));
        return cluster;
    }

    private static MemberId Add(TestCluster cluster, TestMember leader, MemberId replaces, bool autoPromote = true)
    {
        var request = new MembershipRequest
        {
            Kind = MembershipRequestKind.AddLearner,
            Member = MemberIdentity.OfAdded(["http://m9:2380"], 1),
            PeerUrls = ["http://m9:2380"],
            AutoPromote = autoPromote,
            Replaces = replaces,
        };
        cluster.AwaitOk(leader, leader.Call((node, id) => node.TryAsk(id, request)));
        return request.Member;
    }

    private static void UntilMembers(TestCluster cluster, IReadOnlyList<MemberId> voters) =>
        cluster.Until(
            () =>
                cluster
                    .Alive.Where(member => !member.Status.IsRemoved)
                    .All(member =>
                        Ids(member.Status).SequenceEqual(voters.Order())
                        && member.Status.Members.All(static info =>
                            !info.IsLearner && info.Stage == MemberStage.Settled
                        )
                    ),
            "the new membership, known to all"
        );

    private static IEnumerable<MemberId> Ids(NodeStatus status) => status.Members.Select(static member => member.Id);
}
