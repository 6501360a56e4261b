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
    [InlineData(1, 1, 1, null)] // one grows to two
    [InlineData(2, 2, 2, null)]
    [InlineData(2, 1, 2, "started")] // quorum of three is two
    [InlineData(3, 3, 3, null)]
    [InlineData(3, 3, 2, "unhealthy")] // quorum of four is three
    [InlineData(4, 4, 3, null)] // one down, quorum of five is three
    [InlineData(3, 2, 3, "started")]
    public void AddVoter(int voters, int started, int active, string? refusal) =>
        Judge(MembershipRequestKind.AddVoter, _new, voters, started, active).Should().Be(Expected(refusal));

    [Theory]
    [InlineData(3, 3, 2, null)] // a learner needs the quorum that is
    [InlineData(3, 1, 2, null)]
    [InlineData(3, 3, 1, "unhealthy")]
    public void AddLearner(int voters, int started, int active, string? refusal) =>
        Judge(MembershipRequestKind.AddLearner, _new, voters, started, active).Should().Be(Expected(refusal));

    [Theory]
    [InlineData(3, 3, 3, 1, null)]
    [InlineData(3, 3, 2, 1, "unhealthy")] // an answering one goes while another is down
    [InlineData(3, 3, 2, 3, null)] // the one that is down may go
    // not while the leader is alone: the one that stays may be dead, and this one only slow
    [InlineData(3, 3, 1, 3, "unhealthy")]
    [InlineData(2, 2, 2, 2, "unhealthy-not")]
    [InlineData(1, 1, 1, 1, "started")]
    [InlineData(3, 2, 2, 1, "started")]
    public void Remove(int voters, int started, int active, int member, string? refusal) =>
        Judge(MembershipRequestKind.Remove, new MemberId((ulong)member), voters, started, active)
            .Should()
            .Be(Expected(refusal == "unhealthy-not" ? null : refusal));

    /// <summary>
    /// C7 of a follower: it makes the leader's checks with the leader's data, and none if it did not ask.
    /// </summary>
    [Theory]
    [InlineData(MembershipRequestKind.AddVoter, 9, 2, "unhealthy")]
    [InlineData(MembershipRequestKind.AddVoter, 9, 3, null)]
    [InlineData(MembershipRequestKind.AddLearner, 9, 2, null)]
    [InlineData(MembershipRequestKind.Remove, 1, 2, "unhealthy")]
    [InlineData(MembershipRequestKind.Remove, 3, 2, null)]
    public void OfAFollower(MembershipRequestKind kind, int member, int active, string? refusal)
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
    /// C5: a learner is promoted only when it has come nine tenths of the way, answers, and the leader is asked.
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
    /// C7: both majorities of the joint membership have to be there, without the one that goes and with the learner
    /// that comes.
    /// </summary>
    [Theory]
    [InlineData(3, 3, 3, 3, null)]
    [InlineData(3, 3, 2, 3, null)] // the dead one is replaced
    [InlineData(3, 3, 2, 2, null)] // one is dead, another one is replaced: the leader and the learner
    [InlineData(3, 3, 1, 3, "unhealthy")]
    [InlineData(1, 1, 1, 1, null)] // a cluster of one
    [InlineData(5, 5, 3, 2, null)]
    [InlineData(5, 5, 2, 5, "unhealthy")]
    [InlineData(3, 2, 3, 3, null)] // it never started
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

    /// <summary>Voters 1..n; the first ones are started.</summary>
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

    /// <summary>Member 1 leads; the first ones answer.</summary>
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
