using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Simulation;

namespace KvStore.Node.Tests;

public sealed class ThreeMemberTests
{
    [Fact]
    public void Put_OnAFollower_IsAnsweredThere_AndReadableEverywhere()
    {
        var cluster = TestCluster.Found(3, seed: 1);
        var leader = cluster.Leader();
        var follower = cluster.Members.First(member => member != leader);
        cluster.AwaitOk(follower, follower.Put("a", "1"));
        follower.Get("a").Should().Be("1");
        foreach (var member in cluster.Members)
        {
            cluster.AwaitOk(member, member.Read());
            member.Get("a").Should().Be("1");
        }
    }

    [Fact]
    public void Members_PublishThemselves()
    {
        var cluster = TestCluster.Found(3, seed: 2);
        cluster.Until(() => cluster.Members.All(member => member.Status.IsPublished), "publication");
        cluster.UntilConverged();
        foreach (var member in cluster.Members)
            member.Status.Members.Select(info => info.Name).Order().Should().Equal("m0", "m1", "m2");
    }

    /// <summary>
    /// As in etcd, a proposal waits for a leader. If none is elected, it fails with the caller's deadline, not with "no
    /// leader".
    /// </summary>
    [Fact]
    public void Put_WithoutALeader_WaitsForOne_OrForTheDeadline()
    {
        var cluster = TestCluster.Found(3, seed: 3);
        var leader = cluster.Leader();
        var follower = cluster.Members.First(member => member != leader);
        foreach (var other in cluster.Members.Where(member => member != follower))
            other.Kill();
        // Wait for messages in flight. A late message from the leader would make the follower consider that leader
        // alive again.
        cluster.Run(TestMember.TickInterval);
        cluster.Until(() => !follower.Status.HasLeader, "no leader");
        var asked = cluster.World.Now;
        var reply = cluster.Await(follower, follower.Put("a", "1"));
        reply.Error.Should().Be(EtcdErrors.CallerDeadlineExceeded);
        (cluster.World.Now - asked).Should().BeGreaterThanOrEqualTo(TimeSpan.FromSeconds(6.5));
        cluster.Await(follower, follower.Read()).Error.Should().Be(EtcdErrors.Timeout);

        var held = follower.Put("b", "2");
        cluster.Members.First(member => member != follower).Start();
        cluster.AwaitOk(follower, held);
        follower.Get("a").Should().BeNull();
    }

    /// <summary>
    /// A follower that knows its leader cannot be reached forwards nothing to it: the put waits and goes to the
    /// successor.
    /// </summary>
    [Fact]
    public void Put_WhileTheLostLeaderIsStillBelievedIn_GoesToItsSuccessor()
    {
        for (var seed = 1UL; seed <= 10; seed++)
        {
            var cluster = TestCluster.Found(3, seed);
            var leader = cluster.Leader();
            var follower = cluster.Members.First(member => member != leader);
            leader.Kill();
            // Wait until the leader's last messages have arrived, but less than an election timeout.
            cluster.Run(TimeSpan.FromMilliseconds(300));
            follower.Node!.OnUnreachable(leader.Id);
            var put = follower.Put("a", "1");
            cluster.AwaitOk(follower, put);
            follower.Get("a").Should().Be("1");
        }
    }

    /// <summary>
    /// R2, R4: a partitioned leader answers no linearizable read, however long the read waits and whichever delayed
    /// messages arrive.
    /// </summary>
    [Fact]
    public void IsolatedLeader_AnswersNoRead()
    {
        for (var seed = 1UL; seed <= 10; seed++)
        {
            var cluster = TestCluster.Found(3, 40 + seed);
            cluster.Network.Faults = NetworkFaults.None with
            {
                DuplicatedPerMille = 100,
                LatePerMille = 50,
                ReorderedPerMille = 100,
            };
            var old = cluster.Leader();
            cluster.AwaitOk(old, old.Put("a", "old"));
            cluster.Isolate(old);
            var read = old.Read();
            var next = cluster.Members.Where(member => member != old).ToList();
            cluster.Until(() => next.Any(member => member.Status.IsLeader), "another leader");
            var leader = next.First(member => member.Status.IsLeader);
            cluster.AwaitOk(leader, leader.Put("a", "new"));
            cluster.Network.Heal();
            var reply = cluster.Await(old, read);
            if (reply.Error is null)
                old.Get("a").Should().Be("new");
            else
                reply.Error.Should().BeOneOf(EtcdErrors.LeaderChanged, EtcdErrors.Timeout);
        }
    }

    [Fact]
    public void LeaderKilled_AnotherLeads_AndTheOldOneCatchesUp()
    {
        var cluster = TestCluster.Found(3, seed: 4);
        var first = cluster.Leader();
        cluster.AwaitOk(first, first.Put("a", "1"));
        first.LosePower();
        var second = cluster.Leader();
        second.Should().NotBe(first);
        second.Get("a").Should().Be("1");
        for (var i = 0; i < 50; i++)
            cluster.AwaitOk(second, second.Put("b", i.ToString()));
        first.Start();
        cluster.UntilConverged();
        first.Get("b").Should().Be("49");
        first.CurrentRevision.Should().Be(second.CurrentRevision);
    }

    /// <summary>
    /// R11: the whole cluster repeatedly loses power, with stores that are flushed ahead of the commit index on disk.
    /// </summary>
    [Fact]
    public void AllLosePower_NothingAnsweredIsLost()
    {
        var cluster = TestCluster.Found(3, seed: 5, options => options with { FlushAfterEntries = 3 });
        for (var round = 0; round < 8; round++)
        {
            var leader = cluster.Leader();
            for (var i = 0; i < 10; i++)
                cluster.AwaitOk(leader, leader.Put("n", $"{round}.{i}"));
            var revision = leader.CurrentRevision;
            foreach (var member in cluster.Members)
                member.LosePower();
            foreach (var member in cluster.Members)
                member.Start();
            leader = cluster.Leader();
            cluster.AwaitOk(leader, leader.Read());
            leader.Get("n").Should().Be($"{round}.9");
            leader.CurrentRevision.Should().Be(revision);
        }
    }

    /// <summary>
    /// C17: a stopping leader transfers its leadership. A put that another member gets meanwhile is answered without
    /// waiting for an election timeout.
    /// </summary>
    [Fact]
    public void StoppingLeader_HandsOver_WithinAnElectionTimeout()
    {
        var cluster = TestCluster.Found(3, seed: 6);
        var leader = cluster.Leader();
        cluster.AwaitOk(leader, leader.Put("a", "1"));
        var followers = cluster.Members.Where(member => member != leader).ToList();
        var begun = cluster.World.Now;
        var stop = leader.Call(static (node, id) => node.TryAsk(id, NodeRequest.Stop));
        var meanwhile = followers
            .Select(follower => (Member: follower, Request: follower.Put(follower.Name, "x")))
            .ToList();
        cluster.AwaitOk(leader, stop);
        leader.Status.IsLeader.Should().BeFalse();
        foreach (var (member, request) in meanwhile)
            cluster.AwaitOk(member, request);
        (cluster.World.Now - begun).Should().BeLessThan(TimeSpan.FromSeconds(1));
        cluster.Await(leader, leader.Put("b", "1")).Error.Should().Be(EtcdErrors.Stopped);
        leader.Kill();
        cluster.Leader().Should().NotBe(leader);
    }

    /// <summary>
    /// When all members are stopped together, the leader must not wait for a successor that has already exited.
    /// </summary>
    [Fact]
    public void StoppingLeader_WhoseSuccessorIsGone_DoesNotWaitForIt()
    {
        var cluster = TestCluster.Found(3, seed: 12);
        var leader = cluster.Leader();
        var followers = cluster.Members.Where(member => member != leader).ToList();
        followers.ForEach(static follower => follower.Kill());
        var begun = cluster.World.Now;
        var stop = leader.Call(static (node, id) => node.TryAsk(id, NodeRequest.Stop));
        foreach (var follower in followers)
            leader.Node!.OnUnreachable(follower.Id);
        cluster.AwaitOk(leader, stop);
        (cluster.World.Now - begun).Should().BeLessThan(TestMember.TickInterval);
    }

    [Fact]
    public void StoppingFollower_AnswersAtOnce()
    {
        var cluster = TestCluster.Found(3, seed: 7);
        var leader = cluster.Leader();
        var follower = cluster.Members.First(member => member != leader);
        var begun = cluster.World.Now;
        cluster.AwaitOk(follower, follower.Call(static (node, id) => node.TryAsk(id, NodeRequest.Stop)));
        (cluster.World.Now - begun).Should().BeLessThan(TimeSpan.FromMilliseconds(10));
    }

    [Fact]
    public void MoveLeader_MovesIt_AndRefusesWhatEtcdRefuses()
    {
        var cluster = TestCluster.Found(3, seed: 8);
        var leader = cluster.Leader();
        var target = cluster.Members.First(member => member != leader);
        cluster
            .Await(target, target.Call((node, id) => node.TryAsk(id, new NodeRequest.TransferLeadership(target.Id))))
            .Error.Should()
            .Be(EtcdErrors.NotLeader);
        cluster
            .Await(
                leader,
                leader.Call(static (node, id) => node.TryAsk(id, new NodeRequest.TransferLeadership(new MemberId(77))))
            )
            .Error.Should()
            .Be(EtcdErrors.BadLeaderTransferee);
        cluster.AwaitOk(
            leader,
            leader.Call((node, id) => node.TryAsk(id, new NodeRequest.TransferLeadership(target.Id)))
        );
        cluster.Leader().Should().Be(target);
    }

    /// <summary>
    /// A follower's strict reconfiguration check asks the leader for the active members. A leader that was just elected
    /// must not report its peers as dead.
    /// </summary>
    [Fact]
    public void NewLeader_BeforeItTicks_KnowsWhoAnswers()
    {
        var cluster = TestCluster.Found(3, seed: 8);
        var leader = cluster.Leader();
        var target = cluster.Members.First(member => member != leader);
        leader.Call((node, id) => node.TryAsk(id, new NodeRequest.TransferLeadership(target.Id)));
        cluster.Until(() => target.Status.IsLeader, "the move");
        target.Status.Peers.Should().HaveCount(3);
        Assert.All(target.Status.Peers, peer => peer.RecentlyActive.Should().BeTrue());
    }

    [Fact]
    public void MoveLeader_TwiceAtOnceToOneTarget_SucceedsTwice()
    {
        var cluster = TestCluster.Found(3, seed: 8);
        var leader = cluster.Leader();
        var target = cluster.Members.First(member => member != leader);
        var other = cluster.Members.Last(member => member != leader);
        RequestId MoveTo(MemberId member) =>
            leader.Call((node, id) => node.TryAsk(id, new NodeRequest.TransferLeadership(member)));

        RequestId[] moves = [MoveTo(target.Id), MoveTo(target.Id), MoveTo(other.Id)];

        var errors = moves.Select(move => cluster.Await(leader, move).Error).ToList();
        errors.Should().Equal(null, null, EtcdErrors.TooManyRequests);
        cluster.Leader().Should().Be(target);
    }

    /// <summary>R13: a transfer to a dead member times out, and the cluster keeps serving.</summary>
    [Fact]
    public void MoveLeader_ToADeadMember_EndsWithItsError()
    {
        var cluster = TestCluster.Found(3, seed: 9);
        var leader = cluster.Leader();
        var target = cluster.Members.First(member => member != leader);
        target.Kill();
        var reply = cluster.Await(
            leader,
            leader.Call((node, id) => node.TryAsk(id, new NodeRequest.TransferLeadership(target.Id)))
        );
        reply.Error.Should().Be(EtcdErrors.LeaderTransferTimeout);
        leader = cluster.Leader();
        cluster.AwaitOk(leader, leader.Put("a", "1"));
    }

    /// <summary>
    /// N-4: a leadership transfer that is pending when the member stops must be answered with an error.
    /// </summary>
    [Fact]
    public void MoveLeader_OnAMemberThatStops_Fails()
    {
        var cluster = TestCluster.Found(3, seed: 11);
        var leader = cluster.Leader();
        cluster.Run(TimeSpan.FromSeconds(1));
        var target = cluster.Members.First(member => member != leader);
        target.Kill();
        var move = leader.Call((node, id) => node.TryAsk(id, new NodeRequest.TransferLeadership(target.Id)));
        cluster.Run(TimeSpan.FromMilliseconds(10));
        leader.Answers.TryGet(move, out _).Should().BeFalse();
        var stop = leader.Call(static (node, id) => node.TryAsk(id, NodeRequest.Stop));
        cluster.AwaitOk(leader, stop);
        cluster.Await(leader, move).Error.Should().Be(EtcdErrors.Stopped);
    }

    /// <summary>
    /// Frames are lost, duplicated, damaged and delayed, and members are killed at random. Acknowledged puts must
    /// survive, and all members must agree at the end.
    /// </summary>
    [Theory]
    [InlineData(100)]
    [InlineData(101)]
    [InlineData(102)]
    [InlineData(103)]
    public void FaultyNetworkAndKills_EndInAgreement(int seed)
    {
        var cluster = TestCluster.Found(3, (ulong)seed, options =>
            options with
            {
                FlushAfterEntries = 7,
                CatchUpEntries = 20,
                CompactLogEvery = 5,
            }
        );
        cluster.Network.Faults = NetworkFaults.None with
        {
            DroppedPerMille = 30,
            DuplicatedPerMille = 30,
            CorruptedPerMille = 10,
            ReorderedPerMille = 50,
            LatePerMille = 10,
        };
        var chance = cluster.World.Chance;
        var asked = new List<(Answers Answers, RequestId Request)>();
        for (var i = 1; i <= 300; i++)
        {
            var member = cluster.Members[chance.Below(3)];
            if (member.IsAlive)
                asked.Add((member.Answers, member.Put("k" + (i % 10), i.ToString())));
            if (chance.Chance(1, 25))
            {
                var victim = cluster.Members[chance.Below(3)];
                victim.LosePower();
                cluster.Run(TimeSpan.FromMilliseconds(chance.Below(3000)));
                victim.Start();
            }

            cluster.Run(TimeSpan.FromMilliseconds(chance.Below(200)));
        }

        cluster.Network.Faults = NetworkFaults.None;
        // A delayed message may still carry a forwarded proposal.
        cluster.Run(TimeSpan.FromSeconds(10));
        cluster.UntilConverged();
        var done = asked.Where(put => put.Answers.TryGet(put.Request, out var reply) && reply.Error is null).ToList();
        done.Count.Should().BeGreaterThan(100, done.Count.ToString());
        var hashes = cluster.Members.Select(member => Contents(cluster, member)).ToList();
        hashes[1].Should().Be(hashes[0]);
        hashes[2].Should().Be(hashes[0]);
        cluster.Members[0].CurrentRevision.Value.Should().BeGreaterThan(done.Count);
    }

    private static string Contents(TestCluster cluster, TestMember member)
    {
        var hash = cluster.AwaitOk(
            member,
            member.Call(static (node, id) => node.TryAsk(id, new NodeRequest.HashKv(Revision.Zero)))
        );
        return Convert.ToHexString(hash.Body.Span)
            + string.Join(',', Enumerable.Range(0, 10).Select(i => member.Get("k" + i)));
    }
}
