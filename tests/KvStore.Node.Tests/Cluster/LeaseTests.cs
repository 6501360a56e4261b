using System.Globalization;
using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

public sealed class LeaseTests
{
    private const long Lease = 77;

    [Fact]
    public void Lease_ExpiresAfterItsTime_AndTakesItsKeysAlong()
    {
        var cluster = TestCluster.Found(3, seed: 1);
        var leader = cluster.Leader();
        Grant(cluster, leader, ttl: 5);
        cluster.AwaitOk(leader, leader.Put("a", "1", Lease));
        var granted = cluster.World.Now;
        cluster.Run(TimeSpan.FromSeconds(4.9));
        leader.Get("a").Should().Be("1");
        cluster.Until(() => cluster.Members.All(member => member.Get("a") is null), "expiry");
        (cluster.World.Now - granted).Should().BeLessThan(TimeSpan.FromSeconds(7));
        KeepAlive(cluster, leader).TTL.Should().Be(0);
        TimeToLive(cluster, leader).TTL.Should().Be(-1);
    }

    [Fact]
    public void KeepAlive_RenewsTheLease_AndOnlyTheLeaderAnswers()
    {
        var cluster = TestCluster.Found(3, seed: 2);
        var leader = cluster.Leader();
        Grant(cluster, leader, ttl: 5);
        cluster.AwaitOk(leader, leader.Put("a", "1", Lease));
        for (var i = 0; i < 10; i++)
        {
            cluster.Run(TimeSpan.FromSeconds(3));
            KeepAlive(cluster, leader).TTL.Should().Be(5);
        }

        var left = TimeToLive(cluster, leader);
        (left.GrantedTTL, left.Keys.Single().ToStringUtf8()).Should().Be((5L, "a"));
        left.TTL.Should().BeInRange(4, 5);
        var follower = cluster.Members.First(member => member != leader);
        cluster
            .Await(
                follower,
                follower.Call(static (node, id) => node.TryAsk(id, new NodeRequest.KeepAlive(new LeaseId(Lease))))
            )
            .Error.Should()
            .Be(EtcdErrors.NotLeader);
        var leases = LeaseLeasesResponse.Parser.ParseFrom(
            cluster
                .AwaitOk(follower, follower.Call(static (node, id) => node.TryAsk(id, new NodeRequest.ListLeases())))
                .Body.Span
        );
        leases.Leases.Single().ID.Should().Be(Lease);
    }

    /// <summary>
    /// L1, L2, L5: the leader is paused beyond the lease's expiry, and deposed. The new leader restarts the TTL, and
    /// the old leader's revocations are dropped.
    /// </summary>
    [Fact]
    public void DeposedLeader_RevokesNothing()
    {
        for (var seed = 1UL; seed <= 10; seed++)
        {
            var cluster = TestCluster.Found(3, 20 + seed);
            var old = cluster.Leader();
            Grant(cluster, old, ttl: 5);
            cluster.AwaitOk(old, old.Put("a", "1", Lease));
            old.Process.Pause(TimeSpan.FromSeconds(8));
            var others = cluster.Members.Where(member => member != old).ToList();
            cluster.Until(() => others.Any(member => member.Status.IsLeader), "another leader");
            var leader = others.First(member => member.Status.IsLeader);
            cluster.Until(() => KeepAliveOrNull(cluster, leader) is { TTL: 5 }, "a keep-alive at the new leader");
            for (var i = 0; i < 6; i++)
            {
                cluster.Run(TimeSpan.FromSeconds(2));
                KeepAlive(cluster, leader).TTL.Should().Be(5);
                leader.Get("a").Should().Be("1");
            }
        }
    }

    /// <summary>L3: a leader that is cut off acknowledges no keep-alive.</summary>
    [Fact]
    public void KeepAlive_OnACutOffLeader_Fails()
    {
        var cluster = TestCluster.Found(3, seed: 3);
        var old = cluster.Leader();
        Grant(cluster, old, ttl: 60);
        cluster.Isolate(old);
        var reply = cluster.Await(
            old,
            old.Call(static (node, id) => node.TryAsk(id, new NodeRequest.KeepAlive(new LeaseId(Lease))))
        );
        reply.Error.Should().BeOneOf(EtcdErrors.LeaderChanged, EtcdErrors.Timeout, EtcdErrors.NotLeader);
    }

    /// <summary>L3: a leader that is cut off acknowledges no batch of keep-alives either.</summary>
    [Fact]
    public void KeepAlives_KeepEachLease_AndFailOnACutOffLeader()
    {
        var cluster = TestCluster.Found(3, seed: 3);
        var leader = cluster.Leader();
        Grant(cluster, leader, ttl: 5);
        for (var i = 0; i < 4; i++)
        {
            cluster.Run(TimeSpan.FromSeconds(3));
            TtlsOf(cluster.AwaitOk(leader, leader.Call(AskForGroup))).Should().Equal(0, 5);
        }

        cluster.Isolate(leader);
        cluster
            .Await(leader, leader.Call(AskForGroup))
            .Error.Should()
            .BeOneOf(EtcdErrors.LeaderChanged, EtcdErrors.Timeout, EtcdErrors.NotLeader);
    }

    [Fact]
    public void KeepAlives_WithALeaseThatWaitsForItsRevocation_DoNotWait()
    {
        var cluster = TestCluster.Found(3, seed: 6);
        var leader = cluster.Leader();
        Grant(cluster, leader, ttl: 60);
        // These leases expire together and are revoked in several groups, so the last leases have to wait.
        var grants = Enumerable
            .Range(1000, 5000)
            .Select(id =>
                leader.Propose(CommandKind.LeaseGrant, new LeaseGrantRequest { ID = id, TTL = 3 }.ToByteArray())
            )
            .ToList();
        cluster.AwaitOk(leader, grants[^1]);
        cluster.Until(() => leader.Node!.Applied.Leases < 5001, "the first revocations");

        NodeRequest.KeepAlive[] renewals =
        [
            .. Enumerable
                .Range(1000, 5000)
                .Append((int)Lease)
                .Select(static id => new NodeRequest.KeepAlive(new LeaseId(id))),
        ];
        var ttls = TtlsOf(
            cluster.AwaitOk(leader, leader.Call((node, id) => node.TryAsk(id, new NodeRequest.KeepAlives(renewals))))
        );

        ttls.Should().Contain(NodeRequest.KeepAlives.AskAlone).And.EndWith(60);
    }

    /// <summary>L4: a lease whose revoke is committed is not renewed, whatever the order of the calls.</summary>
    [Fact]
    public void KeepAlive_AfterARevoke_SaysGone()
    {
        var cluster = TestCluster.Found(3, seed: 4);
        var leader = cluster.Leader();
        Grant(cluster, leader, ttl: 60);
        var follower = cluster.Members.First(member => member != leader);
        cluster.AwaitOk(
            follower,
            follower.Propose(CommandKind.LeaseRevoke, new LeaseRevokeRequest { ID = Lease }.ToByteArray())
        );
        KeepAlive(cluster, leader).TTL.Should().Be(0);
    }

    /// <summary>
    /// L11: a follower answers the grant before the leader has applied it, and passes the first renewal to that leader.
    /// </summary>
    [Fact]
    public void KeepAlive_RightAfterAGrantThroughAFollower_FindsTheLease()
    {
        var cluster = TestCluster.Found(3, seed: 7);
        var leader = cluster.Leader();
        cluster.Run(TimeSpan.FromSeconds(1));
        leader.Process.LaneDelay = static lane => TimeSpan.FromMilliseconds(lane == "log" ? 200 : 0.05);
        var follower = cluster.Members.First(member => member != leader);
        Grant(cluster, follower, ttl: 60);
        leader.Node!.Applied.Leases.Should().Be(0, "the leader's disk is behind");

        KeepAlive(cluster, leader).TTL.Should().Be(60);
    }

    /// <summary>
    /// L5: all members lose power eleven minutes after a grant, and one minute after the lease's last checkpoint. The
    /// lease gets that minute back, plus an election timeout.
    /// </summary>
    [Fact]
    public void RemainingTime_AfterAllLosePower_IsThatOfTheLastFiveMinutes()
    {
        var cluster = TestCluster.Found(3, seed: 8);
        Grant(cluster, cluster.Leader(), ttl: 3600);
        cluster.Run(TimeSpan.FromMinutes(11));

        foreach (var member in cluster.Members)
            member.LosePower();
        foreach (var member in cluster.Members)
            member.Start();
        var leader = cluster.Leader();

        TimeToLive(cluster, leader).TTL.Should().BeInRange(3000, 3001);
        KeepAlive(cluster, leader).TTL.Should().Be(3600);
        leader.LosePower();
        TimeToLive(cluster, cluster.Leader()).TTL.Should().BeInRange(3600, 3601);
    }

    /// <summary>
    /// L10: after a leader change, all leases with the same TTL expire at once. Their revocations are proposed in
    /// groups, so the leader's work between two heartbeats does not grow with the number of leases.
    /// </summary>
    [Theory]
    [InlineData(0.05)]
    [InlineData(400)]
    public void Leases_EndingInOneInstant_LeaveRoomForHeartbeatsAndPuts(double syncMillis)
    {
        const int Group = 1_000;
        var count = int.Parse(
            Environment.GetEnvironmentVariable("KVSTORE_LEASES") ?? "10000",
            CultureInfo.InvariantCulture
        );
        var cluster = TestCluster.Found(3, seed: 9);
        var first = cluster.Leader();
        for (var lease = 1; lease <= count; lease++)
        {
            var grant = first.Propose(
                CommandKind.LeaseGrant,
                new LeaseGrantRequest { ID = lease, TTL = 10 }.ToByteArray()
            );
            if (lease % Group == 0)
                cluster.AwaitOk(first, grant);
        }

        first.Kill();
        var leader = cluster.Leader();
        var term = leader.Status.Term;
        foreach (var member in cluster.Alive)
            member.Process.LaneDelay = lane => TimeSpan.FromMilliseconds(lane == "log" ? syncMillis : 0.05);
        cluster.Until(() => leader.Node!.Applied.Leases < count, "the first revocations");
        cluster.AwaitOk(leader, leader.Put("a", "1"));

        leader
            .Node!.Applied.Leases.Should()
            .BeGreaterThanOrEqualTo(count - (4 * Group), "a put waits only for the groups before it");
        while (leader.Node.Applied.Leases is > 0 and var left)
            cluster.Until(() => leader.Node.Applied.Leases < left, "the next revocations");
        (leader.Status.IsLeader, leader.Status.Term).Should().Be((true, term));
    }

    /// <summary>
    /// L5: across leader changes and restarts, a lease lives while it is renewed, and expires afterwards.
    /// </summary>
    [Fact]
    public void Lease_SurvivesLeadersAndRestarts()
    {
        var cluster = TestCluster.Found(3, seed: 5);
        Grant(cluster, cluster.Leader(), ttl: 4);
        for (var i = 0; i < 4; i++)
        {
            var leader = cluster.Leader();
            cluster.Until(() => KeepAliveOrNull(cluster, leader) is { TTL: 4 }, "a keep-alive");
            leader.LosePower();
            var next = cluster.Leader();
            cluster.Until(() => KeepAliveOrNull(cluster, next) is { TTL: 4 }, "a keep-alive at the next leader");
            leader.Start();
            cluster.UntilConverged();
        }

        cluster.Run(TimeSpan.FromSeconds(8));
        TimeToLive(cluster, cluster.Leader()).TTL.Should().Be(-1);
    }

    /// <summary>
    /// L10, scaled down: many leases expire within a second. The leader revokes them as fast as it can apply
    /// revocations, instead of one group for each timer tick.
    /// </summary>
    [Fact]
    public void ManyLeases_ExpiringAtOnce_AreRevokedWithoutAnElection()
    {
        var cluster = TestCluster.Found(3, seed: 6, options => options with { RevokesAtOnceMax = 10 });
        var leader = cluster.Leader();
        RequestId last = default;
        for (var i = 1; i <= 2000; i++)
            last = leader.Propose(CommandKind.LeaseGrant, new LeaseGrantRequest { ID = i, TTL = 3 }.ToByteArray());
        cluster.AwaitOk(leader, last);
        var term = leader.Status.Term;
        cluster.Run(TimeSpan.FromSeconds(7));
        var leases = LeaseLeasesResponse.Parser.ParseFrom(
            cluster
                .AwaitOk(leader, leader.Call(static (node, id) => node.TryAsk(id, new NodeRequest.ListLeases())))
                .Body.Span
        );
        leases.Leases.Should().BeEmpty();
        leader.Status.Term.Should().Be(term);
    }

    /// <summary>
    /// L5: a paused member resumes, and handles a keep-alive before a timer tick has told it the current time. The new
    /// TTL must still count from the keep-alive's arrival.
    /// </summary>
    [Fact]
    public void KeepAlive_BeforeTheTickAfterAStall_CountsInFull()
    {
        for (var seed = 1UL; seed <= 20; seed++)
        {
            var cluster = TestCluster.Found(1, 60 + seed);
            var member = cluster.Leader();
            Grant(cluster, member, ttl: 10);
            cluster.AwaitOk(member, member.Put("a", "1", Lease));
            cluster.Run(TimeSpan.FromSeconds(1));
            // Pause the process twice, with an overlap, so that the overdue timer tick is handled after the keep-alive.
            member.Process.Pause(TimeSpan.FromSeconds(3));
            cluster.Run(TimeSpan.FromSeconds(2.9));
            member.Process.Pause(TimeSpan.FromSeconds(3));
            var asked = cluster.World.Now;
            var kept = member.Call(static (node, id) => node.TryAsk(id, new NodeRequest.KeepAlive(new LeaseId(Lease))));
            LeaseKeepAliveResponse.Parser.ParseFrom(cluster.AwaitOk(member, kept).Body.Span).TTL.Should().Be(10);
            cluster.Run(asked + TimeSpan.FromSeconds(9.7) - cluster.World.Now);
            member.Get("a").Should().Be("1");
        }
    }

    private static bool AskForGroup(IKvNode node, RequestId id) =>
        node.TryAsk(id, new NodeRequest.KeepAlives([new(new LeaseId(Lease + 1)), new(new LeaseId(Lease))]));

    private static List<long> TtlsOf(Reply reply) =>
        [.. Protocol.Peers.LeaseTtls.Parser.ParseFrom(reply.Body.Span).Ttls];

    private static void Grant(TestCluster cluster, TestMember member, long ttl) =>
        cluster.AwaitOk(
            member,
            member.Propose(CommandKind.LeaseGrant, new LeaseGrantRequest { ID = Lease, TTL = ttl }.ToByteArray())
        );

    private static LeaseKeepAliveResponse KeepAlive(TestCluster cluster, TestMember member)
    {
        var reply = cluster.AwaitOk(
            member,
            member.Call(static (node, id) => node.TryAsk(id, new NodeRequest.KeepAlive(new LeaseId(Lease))))
        );
        return LeaseKeepAliveResponse.Parser.ParseFrom(reply.Body.Span);
    }

    private static LeaseKeepAliveResponse? KeepAliveOrNull(TestCluster cluster, TestMember member)
    {
        var reply = cluster.Await(
            member,
            member.Call(static (node, id) => node.TryAsk(id, new NodeRequest.KeepAlive(new LeaseId(Lease))))
        );
        return reply.Error is null ? LeaseKeepAliveResponse.Parser.ParseFrom(reply.Body.Span) : null;
    }

    private static LeaseTimeToLiveResponse TimeToLive(TestCluster cluster, TestMember member)
    {
        var reply = cluster.AwaitOk(
            member,
            member.Call(
                static (node, id) => node.TryAsk(id, new NodeRequest.TimeToLive(new LeaseId(Lease), WithKeys: true))
            )
        );
        return LeaseTimeToLiveResponse.Parser.ParseFrom(reply.Body.Span);
    }
}
