using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>
/// C7 and etcd's strict-reconfig-check, as a table: the started members, the responding members and the requested
/// change.
/// </summary>
public sealed class MembershipRulesTests
{
    private static readonly NodeOptions _strict = new() { DataDirectory = "x" };
    private static readonly MemberId _new = new(9);

    [Theory]
    [InlineData(1, 1, 1, null)] // A single member may add a second voter.
    [InlineData(2, 2, 2, null)]
    [InlineData(2, 1, 2, "started")] // Three voters need two started members.
    [InlineData(3, 3, 3, null)]
    [InlineData(3, 3, 2, "unhealthy")] // Four voters need three active members.
    [InlineData(4, 4, 3, null)] // Five voters need three active members, so one may be down.
    [InlineData(3, 2, 3, "started")]
    public void AddVoter(int voters, int started, int active, string? refusal) =>
        Judge(MembershipRequestKind.AddVoter, _new, voters, started, active).Should().Be(Expected(refusal));

    [Theory]
    [InlineData(3, 3, 2, null)] // Adding a learner needs only the current quorum.
    [InlineData(3, 1, 2, null)]
    [InlineData(3, 3, 1, "unhealthy")]
    public void AddLearner(int voters, int started, int active, string? refusal) =>
        Judge(MembershipRequestKind.AddLearner, _new, voters, started, active).Should().Be(Expected(refusal));

    [Theory]
    [InlineData(3, 3, 3, 1, null)]
    [InlineData(3, 3, 2, 1, "unhealthy")] // An active member is removed while another member is down.
    [InlineData(3, 3, 2, 3, null)] // The member that is down may be removed.
    // Only the leader answers, so removing a follower is unsafe: that follower may be merely slow, and the remaining
    // follower dead.
    [InlineData(3, 3, 1, 3, "unhealthy")]
    [InlineData(2, 2, 2, 2, "unhealthy-not")]
    [InlineData(1, 1, 1, 1, "started")]
    [InlineData(3, 2, 2, 1, "started")]
    public void Remove(int voters, int started, int active, int member, string? refusal) =>
        Judge(MembershipRequestKind.Remove, new MemberId((ulong)member), voters, started, active)
            .Should()
            .Be(Expected(refusal == "unhealthy-not" ? null : refusal));

    /// <summary>
    /// C7: a follower checks a membership change as the leader would, using the leader's list of the members that
    /// answer now. Without that list, the follower refuses the change.
    /// </summary>
    [Theory]
    [InlineData(MembershipRequestKind.AddVoter, 9, 2, "unhealthy")]
    [InlineData(MembershipRequestKind.AddVoter, 9, 3, null)]
    [InlineData(MembershipRequestKind.AddLearner, 9, 2, null)]
    [InlineData(MembershipRequestKind.Remove, 1, 2, "unhealthy")]
    [InlineData(MembershipRequestKind.Remove, 3, 2, null)]
    public void Change_AtAFollower_IsCheckedWithTheLeadersRollCall(
        MembershipRequestKind kind,
        int member,
        int active,
        string? refusal
    )
    {
        var members = Members(3, 3);
        var request = Request(kind, new MemberId((ulong)member)) with
        {
            Active = Enumerable.Range(1, active).Select(i => new MemberId((ulong)i)).ToHashSet(),
        };
        MembershipRules
            .Check(request, members, ClusterHealth.OfAnswers(request.Active, members), _strict)
            .Should()
            .Be(Expected(refusal));
        MembershipRules
            .Check(request, members, ClusterHealth.OfAnswers(null, members), _strict)
            .Should()
            .Be(EtcdErrors.NotLeader);
    }

    [Fact]
    public void WithoutTheStrictCheck_OnlyTheLogDecides()
    {
        var lenient = _strict with { StrictReconfigCheck = false };
        MembershipRules
            .Check(Request(MembershipRequestKind.AddVoter, _new), Members(3, 1), Health(3, 1), lenient)
            .Should()
            .BeNull();
        MembershipRules
            .Check(Request(MembershipRequestKind.Remove, new MemberId(1)), Members(1, 1), Health(1, 1), lenient)
            .Should()
            .BeNull();
    }

    /// <summary>
    /// C5: only the leader promotes a learner, and only if the learner answers and has 90 % of the log.
    /// </summary>
    [Theory]
    [InlineData(90, true, null)]
    [InlineData(89, true, "etcdserver: can only promote a learner member which is in sync with leader")]
    [InlineData(100, false, "etcdserver: can only promote a learner member which is in sync with leader")]
    public void Promote(int match, bool answers, string? refusal)
    {
        var learner = new Member
        {
            Id = _new,
            PeerUrls = ["http://new"],
            IsLearner = true,
        };
        var members = new MemberTable([.. Members(2, 2).Members, learner], []);
        var peers = new List<PeerStatus>
        {
            Peer(1, true),
            Peer(2, true),
            Peer(9, answers) with
            {
                IsLearner = true,
                Match = new LogIndex((ulong)match),
            },
        };
        var health = new ClusterHealth(new MemberId(1), new LogIndex(100), peers);
        (MembershipRules.Check(Request(MembershipRequestKind.Promote, _new), members, health, _strict)?.Text)
            .Should()
            .Be(refusal);
        MembershipRules
            .Check(Request(MembershipRequestKind.Promote, _new), members, null, _strict)
            .Should()
            .Be(EtcdErrors.NotLeader);
        MembershipRules
            .Check(Request(MembershipRequestKind.Promote, new MemberId(2)), members, health, _strict)
            .Should()
            .Be(EtcdErrors.MemberNotLearner);
        MembershipRules
            .Check(Request(MembershipRequestKind.Promote, new MemberId(8)), members, health, _strict)
            .Should()
            .Be(EtcdErrors.MemberNotFound);
    }

    /// <summary>
    /// C7: a replacement needs both majorities of the joint membership: of the old voters, and of the new voters with
    /// the learner in place of the replaced member.
    /// </summary>
    [Theory]
    [InlineData(3, 3, 3, 3, null)]
    [InlineData(3, 3, 2, 3, null)] // The dead member is replaced.
    [InlineData(3, 3, 2, 2, null)] // A live member is replaced while another member is dead.
    [InlineData(3, 3, 1, 3, "unhealthy")]
    [InlineData(1, 1, 1, 1, null)] // A cluster's only member is replaced.
    [InlineData(5, 5, 3, 2, null)]
    [InlineData(5, 5, 2, 5, "unhealthy")]
    [InlineData(3, 2, 3, 3, null)] // The replaced member never started.
    [InlineData(3, 1, 3, 1, "started")]
    public void Replace(int voters, int started, int active, int replaced, string? refusal)
    {
        var learner = new Member
        {
            Id = _new,
            Name = "new",
            PeerUrls = ["http://new"],
            IsLearner = true,
        };
        var members = new MemberTable([.. Members(voters, started).Members, learner], []);
        var peers = Enumerable
            .Range(1, voters)
            .Select(i => Peer(i, i <= active))
            .Append(Peer(9, answers: true) with { IsLearner = true })
            .ToList();
        var health = new ClusterHealth(new MemberId(1), new LogIndex(100), peers);
        var request = Request(MembershipRequestKind.Promote, _new) with { Replaces = new MemberId((ulong)replaced) };
        MembershipRules.Check(request, members, health, _strict).Should().Be(Expected(refusal));
    }

    private static EtcdError? Expected(string? refusal) =>
        refusal switch
        {
            "started" => EtcdErrors.MemberNotEnoughStarted,
            "unhealthy" => EtcdErrors.Unhealthy,
            _ => null,
        };

    private static EtcdError? Judge(MembershipRequestKind kind, MemberId member, int voters, int started, int active) =>
        MembershipRules.Check(Request(kind, member), Members(voters, started), Health(voters, active), _strict);

    private static MembershipRequest Request(MembershipRequestKind kind, MemberId member) =>
        new() { Kind = kind, Member = member };

    /// <summary>Returns voters with IDs from 1, of which the first `started` have started.</summary>
    private static MemberTable Members(int voters, int started)
    {
        var members = new List<Member>();
        for (var i = 1; i <= voters; i++)
            members.Add(
                new Member
                {
                    Id = new MemberId((ulong)i),
                    Name = i <= started ? "m" + i : "",
                    PeerUrls = ["http://" + i],
                }
            );
        return new MemberTable(members, []);
    }

    /// <summary>
    /// Returns the health of a cluster in which member 1 leads, and the first `active` members answer.
    /// </summary>
    private static ClusterHealth Health(int voters, int active)
    {
        var peers = new List<PeerStatus>();
        for (var i = 1; i <= voters; i++)
            peers.Add(Peer(i, i <= active));
        return new ClusterHealth(new MemberId(1), new LogIndex(100), peers);
    }

    private static PeerStatus Peer(int member, bool answers) =>
        new(
            new MemberId((ulong)member),
            IsLearner: false,
            ReplicationState.Replicate,
            new LogIndex(100),
            new LogIndex(101),
            answers,
            0,
            0
        );
}
