using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.Node.Tests;

public sealed class MembershipTests
{
    [Fact]
    public void AddVoter_JoinsAndCounts()
    {
        var cluster = Published(1, seed: 1);
        var leader = cluster.Leader();
        var (id, reply) = Add(cluster, leader, "m9", MembershipRequestKind.AddVoter);
        var answer = MemberAddResponse.Parser.ParseFrom(reply.Body.Span);
        (answer.Member.ID, answer.Members.Count).Should().Be((id.Value, 2));
        var joined = cluster.Join(id, "m9");
        cluster.Until(() => joined.Status.IsPublished, "publication");
        cluster.AwaitOk(joined, joined.Put("a", "1"));
        joined.Get("a").Should().Be("1");
        cluster.Until(() => leader.Status.Members.Count == 2, "two members");
    }

    [Theory]
    [InlineData(80, false)]
    [InlineData(150, true)]
    public void LoneMember_KeepsItsWholeLogOrNothing_AndANewMemberCatchesUp(int puts, bool isTooLong)
    {
        var cluster = Published(1, seed: 19, options =>
            options with
            {
                LoneCatchUpEntries = 100,
                CompactLogEvery = 2,
                FlushInterval = TimeSpan.FromMilliseconds(200),
            }
        );
        var first = cluster.Leader();
        for (var i = 0; i < puts; i++)
            cluster.AwaitOk(first, first.Put("k" + i, new string('v', 4_000)));
        cluster.Run(TimeSpan.FromSeconds(2));
        first
            .Traced.Exists(traced => traced.Kind == TraceKind.WalPrefixRemoved && traced.A > (ulong)puts - 10)
            .Should()
            .Be(isTooLong);
        first.LosePower();
        first.Start();
        cluster.Leader();

        var joined = cluster.Join(Add(cluster, first, "m9", MembershipRequestKind.AddVoter).Id, "m9");
        cluster.Until(() => joined.Status.IsPublished, "publication");
        joined.Get("k" + (puts - 1)).Should().HaveLength(4_000);
        joined.Traced.Exists(static traced => traced.Kind == TraceKind.SnapshotInstalled).Should().Be(isTooLong);
    }

    /// <summary>
    /// A cluster grows from one member to three and shrinks again. The log is so short that each new member needs a
    /// snapshot.
    /// </summary>
    [Fact]
    public void GrowAndShrink_WithSnapshots()
    {
        var cluster = Published(1, seed: 2, options =>
            options with
            {
                CatchUpEntries = 2,
                CompactLogEvery = 2,
                SnapshotChunkBytes = 512,
            }
        );
        var first = cluster.Leader();
        for (var i = 0; i < 50; i++)
            cluster.AwaitOk(first, first.Put("k" + i, "v"));
        foreach (var name in new[] { "m8", "m9" })
        {
            var (id, _) = Add(cluster, cluster.Leader(), name, MembershipRequestKind.AddVoter);
            var joined = cluster.Join(id, name);
            cluster.Until(() => joined.Status.IsPublished, "publication");
            joined.Get("k49").Should().Be("v");
        }

        cluster.UntilConverged();
        cluster.Run(TimeSpan.FromSeconds(2));
        foreach (var gone in cluster.Members.Skip(1).ToList())
        {
            var leader = cluster.Leader();
            cluster.AwaitOk(leader, leader.Call((node, id) => node.TryAsk(id, Remove(gone.Id))));
            cluster.Until(() => gone.Status.IsRemoved, "the removed member's knowledge");
            gone.Kill();
        }

        cluster.AwaitOk(first, first.Put("end", "1"));
    }

    /// <summary>
    /// C5: a learner receives all entries, does not vote, and can be promoted only when it has caught up.
    /// </summary>
    [Fact]
    public void Learner_IsPromotedWhenCaughtUp()
    {
        var cluster = Published(3, seed: 3);
        var leader = cluster.Leader();
        var (id, _) = Add(cluster, leader, "m9", MembershipRequestKind.AddLearner);
        Promote(cluster, leader, id).Should().Be(EtcdErrors.LearnerNotReady);
        Try(cluster, leader, "m7", MembershipRequestKind.AddLearner).Should().Be(EtcdErrors.TooManyLearners);
        var learner = cluster.Join(id, "m9");
        cluster.Until(() => learner.Status.IsPublished, "publication");
        learner.Status.IsLearner.Should().BeTrue();
        var follower = cluster.Members.First(member => member != leader && member != learner);
        Promote(cluster, follower, id).Should().Be(EtcdErrors.NotLeader);
        cluster.UntilConverged();
        cluster.Run(TimeSpan.FromSeconds(1));
        Promote(cluster, leader, id).Should().BeNull();
        cluster.Until(() => !learner.Status.IsLearner, "promotion");
        Promote(cluster, leader, id).Should().Be(EtcdErrors.MemberNotLearner);
    }

    /// <summary>R20: the remaining members keep serving after the leader has removed itself.</summary>
    [Fact]
    public void LeaderRemovesItself_OthersElectAnother()
    {
        var cluster = Published(3, seed: 4);
        var leader = cluster.Leader();
        cluster.AwaitOk(leader, leader.Call((node, id) => node.TryAsk(id, Remove(leader.Id))));
        cluster.Until(() => leader.Status.IsRemoved, "its removal");
        leader.Kill();
        var next = cluster.Leader();
        cluster.AwaitOk(next, next.Put("a", "1"));
        next.Status.Members.Should().HaveCount(2);
    }

    /// <summary>RAFT-16: a removed leader hands over once the other members have its removal on disk.</summary>
    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void LeaderRemovesItself_LeavesWhenTheOthersKnow(int members)
    {
        var cluster = Published(members, seed: 19);
        var leader = cluster.Leader();
        cluster.AwaitOk(leader, leader.Call((node, id) => node.TryAsk(id, Remove(leader.Id))));
        cluster.Until(() => leader.Status.IsRemoved, "its removal");
        cluster.Until(() => !leader.Status.IsLeader, "its leave");
        leader.Status.IsLeaving.Should().BeFalse();
        var other = cluster.Members.First(member => member != leader);
        cluster.AwaitOk(other, other.Put("a", "1"));
    }

    /// <summary>
    /// C7: either of two members may be removed, but not both. The second removal is checked after the first, even if
    /// different members receive them.
    /// </summary>
    [Fact]
    public void RemovalsAtOnceAtTwoFollowers_TheSecondIsJudgedByTheLeader()
    {
        var cluster = Published(4, seed: 20);
        var leader = cluster.Leader();
        var others = cluster.Members.Where(member => member != leader).ToList();
        var a = others[0];
        var b = others[1];
        var down = others[2];
        down.Kill();
        cluster.Run(TimeSpan.FromSeconds(3));
        HashSet<MemberId> active = [leader.Id, a.Id, b.Id];
        a.Call((node, id) => node.TryAsk(id, Remove(b.Id) with { Active = active }));
        b.Call((node, id) => node.TryAsk(id, Remove(a.Id) with { Active = active }));
        cluster.Until(() => leader.Status.Members.Count < 4, "one removal");
        cluster.Run(TimeSpan.FromSeconds(3));
        leader.Status.Members.Should().HaveCount(3);
        cluster.AwaitOk(leader, leader.Put("a", "1"));
    }

    /// <summary>
    /// C1, C2: a member removed while it was away is told so when it comes back with its old data, and disturbs nobody.
    /// </summary>
    [Fact]
    public void RemovedWhileAway_IsTold()
    {
        var cluster = Published(3, seed: 5);
        var leader = cluster.Leader();
        var away = cluster.Members.First(member => member != leader);
        away.Kill();
        cluster.Run(TimeSpan.FromSeconds(3));
        cluster.AwaitOk(leader, leader.Call((node, id) => node.TryAsk(id, Remove(away.Id))));
        var term = leader.Status.Term;
        away.Start();
        cluster.Until(() => away.Status.IsRemoved, "the removed member's knowledge");
        cluster.Await(away, away.Put("a", "1")).Error.Should().Be(EtcdErrors.Stopped);
        leader.Status.Term.Should().Be(term);
        cluster
            .Await(leader, leader.Call((node, id) => node.TryAsk(id, Remove(away.Id))))
            .Error.Should()
            .Be(EtcdErrors.MemberNotFound);
    }

    /// <summary>
    /// C1: a removed member must learn of its removal from its own store at startup. It cannot rely on its former
    /// peers: it sends them no vote requests, and they may be slow to reject it.
    /// </summary>
    [Fact]
    public void RemovedAndFlushed_KnowsItAtItsStart()
    {
        var cluster = Published(3, seed: 6, options => options with { FlushInterval = TimeSpan.FromSeconds(1) });
        var leader = cluster.Leader();
        var gone = cluster.Members.First(member => member != leader);
        cluster.AwaitOk(leader, leader.Call((node, id) => node.TryAsk(id, Remove(gone.Id))));
        cluster.Until(() => gone.Status.IsRemoved, "the removed member's knowledge");
        cluster.Run(TimeSpan.FromSeconds(3));
        gone.Kill();
        gone.Start();
        gone.Status.IsRemoved.Should().BeTrue();
        cluster.Await(gone, gone.Put("a", "1")).Error.Should().Be(EtcdErrors.Stopped);
    }

    [Fact]
    public void Update_ChangesAddresses_AndRefusesTakenOnes()
    {
        var cluster = Published(3, seed: 6);
        var follower = cluster.Members.First(member => !member.Status.IsLeader);
        var update = new MembershipRequest
        {
            Kind = MembershipRequestKind.Update,
            Member = follower.Id,
            PeerUrls = ["http://new:2380"],
        };
        cluster.AwaitOk(follower, follower.Call((node, id) => node.TryAsk(id, update)));
        cluster.UntilConverged();
        Assert.All(cluster.Members, member =>
            member.Status.Members.Single(info => info.Id == follower.Id).PeerUrls.Should().Equal("http://new:2380")
        );
        var taken = update with { Member = cluster.Members.First(member => member != follower).Id };
        cluster
            .Await(follower, follower.Call((node, id) => node.TryAsk(id, taken)))
            .Error.Should()
            .Be(EtcdErrors.PeerUrlExists);
    }

    /// <summary>R14: membership changes that are requested concurrently are carried out one after the other.</summary>
    [Fact]
    public void ChangesAtOnce_AreMadeInTurn()
    {
        var cluster = Published(3, seed: 7, options => options with { LearnersMax = 3 });
        var leader = cluster.Leader();
        var requests = Enumerable
            .Range(0, 3)
            .Select(i =>
                leader.Call((node, id) => node.TryAsk(id, Request("m" + (7 + i), MembershipRequestKind.AddLearner)))
            )
            .ToList();
        foreach (var request in requests)
            cluster.AwaitOk(leader, request);
        cluster.Until(() => leader.Status.Members.Count == 6, "six members");
    }

    /// <summary>
    /// R14: while a membership change is in progress, the leader queues the changes that a follower forwards.
    /// </summary>
    [Fact]
    public void ChangesAtOnceAtAFollower_AreMadeInTurn()
    {
        var cluster = Published(3, seed: 17, options => options with { LearnersMax = 3, StrictReconfigCheck = false });
        var follower = cluster.Members.First(member => !member.Status.IsLeader);
        var requests = Enumerable
            .Range(0, 3)
            .Select(i =>
                follower.Call((node, id) => node.TryAsk(id, Request("m" + (7 + i), MembershipRequestKind.AddLearner)))
            )
            .ToList();
        var refused = follower.Call((node, id) => node.TryAsk(id, Request("m8", MembershipRequestKind.AddLearner)));
        foreach (var request in requests)
            cluster.AwaitOk(follower, request);
        cluster.Await(follower, refused).Error.Should().Be(EtcdErrors.PeerUrlExists);
        follower.Status.Members.Should().HaveCount(6);
    }

    /// <summary>
    /// A membership change that waited for an earlier change is checked against the resulting membership.
    /// </summary>
    [Fact]
    public void ChangeThatWaited_IsJudgedWhenItsTurnComes()
    {
        var cluster = Published(3, seed: 18);
        var leader = cluster.Leader();
        var old = cluster.Members.First(member => member != leader);
        var added = Request("m9", MembershipRequestKind.AddLearner) with { Replaces = old.Id };
        cluster.AwaitOk(leader, leader.Call((node, id) => node.TryAsk(id, added)));
        var learner = cluster.Join(added.Member, "m9");
        cluster.Until(() => learner.Status.IsPublished, "publication");
        cluster.UntilConverged();
        cluster.Run(TimeSpan.FromSeconds(1));
        var removal = leader.Call((node, id) => node.TryAsk(id, Remove(old.Id)));
        var promotion = leader.Call(
            (node, id) =>
                node.TryAsk(id, new MembershipRequest { Kind = MembershipRequestKind.Promote, Member = added.Member })
        );
        var again = leader.Call(
            (node, id) =>
                node.TryAsk(id, new MembershipRequest { Kind = MembershipRequestKind.Promote, Member = added.Member })
        );
        cluster.AwaitOk(leader, removal);
        cluster.AwaitOk(leader, promotion);
        cluster.Await(leader, again).Error.Should().Be(EtcdErrors.MemberNotLearner);
        cluster.Until(() => !learner.Status.IsLearner, "the promotion");
    }

    /// <summary>C6: a promotion survives when all members lose power.</summary>
    [Fact]
    public void Membership_SurvivesLossOfPower()
    {
        var cluster = Published(1, seed: 8, options => options with { FlushAfterEntries = 2 });
        var (id, _) = Add(cluster, cluster.Leader(), "m9", MembershipRequestKind.AddLearner);
        var learner = cluster.Join(id, "m9");
        cluster.Until(() => learner.Status.IsPublished, "publication");
        cluster.Run(TimeSpan.FromSeconds(1));
        Promote(cluster, cluster.Leader(), id).Should().BeNull();
        foreach (var member in cluster.Members)
            member.LosePower();
        foreach (var member in cluster.Members)
            member.Start();
        var leader = cluster.Leader();
        cluster.AwaitOk(leader, leader.Put("a", "1"));
        // The acknowledged put proves that the promotion is applied, but the member's status is updated a little later.
        cluster.Until(
            () => leader.Status.Members.All(member => !member.IsLearner),
            "the promoted member in the status"
        );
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

    private static MembershipRequest Request(string name, MembershipRequestKind kind) =>
        new()
        {
            Kind = kind,
            Member = MemberIdentity.OfAdded([$"http://{name}:2380"], 1),
            PeerUrls = [$"http://{name}:2380"],
        };

    private static MembershipRequest Remove(MemberId member) =>
        new() { Kind = MembershipRequestKind.Remove, Member = member };

    private static (MemberId Id, StateMachine.Reply Reply) Add(
        TestCluster cluster,
        TestMember member,
        string name,
        MembershipRequestKind kind
    )
    {
        var request = Request(name, kind);
        return (request.Member, cluster.AwaitOk(member, member.Call((node, id) => node.TryAsk(id, request))));
    }

    private static EtcdError? Try(TestCluster cluster, TestMember member, string name, MembershipRequestKind kind) =>
        cluster.Await(member, member.Call((node, id) => node.TryAsk(id, Request(name, kind)))).Error;

    private static EtcdError? Promote(TestCluster cluster, TestMember member, MemberId learner) =>
        cluster
            .Await(
                member,
                member.Call(
                    (node, id) =>
                        node.TryAsk(
                            id,
                            new MembershipRequest { Kind = MembershipRequestKind.Promote, Member = learner }
                        )
                )
            )
            .Error;

    /// <summary>A linearizable MemberList: a read that follows an acknowledged change sees the change.</summary>
    [Fact]
    public void Status_WhenAReadAfterAChangeIsAnswered_ShowsTheChange()
    {
        var cluster = TestCluster.Found(1, seed: 12);
        var member = cluster.Leader();
        cluster.Until(() => member.Status.IsPublished, "publication");
        var change = new MembershipRequest
        {
            Kind = MembershipRequestKind.AddLearner,
            Member = new MemberId(9),
            PeerUrls = ["http://m9:2380"],
        };
        RequestId add = default,
            read = default;
        var shown = 0;
        // Act as the fastest possible client, which sends its read from within the callback of the reply.
        member.Answers.Completed = request =>
        {
            if (request == add)
                member.Node!.TryAsk(read = member.NextRequest(), NodeRequest.ReadIndex).Should().BeTrue();
            else if (request == read)
                shown = member.Status.Members.Count;
        };
        add = member.Call((node, id) => node.TryAsk(id, change));
        cluster.AwaitOk(member, add);
        cluster.AwaitOk(member, read);
        shown.Should().Be(2);
    }
}
