using System.Globalization;
using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.Protocol.Starts;
using KvStore.StateMachine;
using static KvStore.Node.StartDecision;
using Kind = KvStore.Protocol.Starts.MemberReport.Types.Kind;

namespace KvStore.Node.Tests;

/// <summary>
/// Tests when the fence of a log falls. The log of m1 ends at entry 10 of term 2, and m2 has objected that m1 had
/// applied entry 20. A row lists the answers of m2, m3 and m4. "12" is a committed log that ends at entry 12 of term 2,
/// and the words after "+" change that answer.
/// </summary>
public sealed class FencedLogTests
{
    private const ulong History = 0x1111;

    private readonly Fence _fence = new()
    {
        Kind = FenceKind.WrongLog,
        Applied = 20,
        Objectors = { UrlOf(2) },
    };
    private readonly Introduction _stored = new()
    {
        Member = 1,
        Directory = 1,
        History = History,
    };
    private readonly List<Member> _members = [MemberOf(1), MemberOf(2), MemberOf(3)];

    [Theory]
    [InlineData("10 10", typeof(Start))]
    [InlineData("silent 10", typeof(Wait))]
    [InlineData("10 silent", typeof(Wait))]
    [InlineData("empty 10", typeof(Wait))]
    [InlineData("10+stranger 10", typeof(Wait))]
    [InlineData("10+clone 10", typeof(Wait))]
    [InlineData("20+knows 10", typeof(Refuse))]
    [InlineData("10 20+knows", typeof(Refuse))]
    [InlineData("10+recovered 10", typeof(Refuse))]
    [InlineData("10+release 10", typeof(Refuse))]
    [InlineData("30+branched 30+branched", typeof(Refuse))]
    [InlineData("200+aged 200+aged", typeof(Refuse))]
    [InlineData("10 10 20+knows", typeof(Refuse))]
    [InlineData("10 10 20+knows+led", typeof(Refuse))]
    [InlineData("10 10 20+release", typeof(Refuse))]
    [InlineData("12+grown 12", typeof(Wait))]
    public void Fence_FallsOnlyIfAllObjectorsAnswer_AndNoneObjects(string answers, Type expected) =>
        Decide(answers).Should().BeOfType(expected);

    [Theory]
    [InlineData("30 30", true)]
    [InlineData("9 9", true)]
    [InlineData("10 11+uncommitted", true)]
    [InlineData("10 11", false)]
    [InlineData("10 30+uncommitted", false)]
    [InlineData("40+uncommitted 30+elected", false)]
    public void Fence_WithoutAnObjection_HoldsIfAnElectionCouldLoseAWrite(string answers, bool falls)
    {
        var decision = Decide(answers);

        if (falls)
            decision.Should().BeOfType<Start>();
        else
            decision.Should().BeOfType<Wait>().Which.Reason.Should().Contain("\"kvctl member recover\" for m3");
    }

    [Theory]
    [InlineData(2, typeof(Start))]
    [InlineData(4, typeof(Wait))]
    [InlineData(null, typeof(Wait))]
    public void SilentLearner_IsAwaitedOnlyIfItMayHaveObjected(int? objector, Type expected)
    {
        _members.Add(MemberOf(4) with { IsLearner = true });
        _fence.Objectors.Clear();
        if (objector is { } number)
            _fence.Objectors.Add(UrlOf(number));

        Decide("10 10 silent").Should().BeOfType(expected);
    }

    [Theory]
    [InlineData(FenceKind.WrongLog, "30+recovered+led", typeof(Refuse))]
    [InlineData(FenceKind.WrongLog, "30+recovered", typeof(Refuse))]
    [InlineData(FenceKind.WrongLog, "silent", typeof(Refuse))]
    [InlineData(FenceKind.Outgrown, "silent", typeof(Refuse))]
    [InlineData(FenceKind.Outgrown, "20+knows", typeof(Refuse))]
    [InlineData(FenceKind.Outgrown, "10", typeof(Start))]
    [InlineData(FenceKind.BegunAgain, "30+recovered", typeof(Refuse))]
    [InlineData(FenceKind.BegunAgain, "silent", typeof(Refuse))]
    public void OnlyMember_AwaitsItsObjector_WithOrWithoutALeader(FenceKind kind, string answer, Type expected)
    {
        _members.RemoveRange(1, 2);
        _fence.Kind = kind;

        Decide(answer).Should().BeOfType(expected);
    }

    /// <summary>Release 0.2.1881 stored the kind WrongLog also for an emptied founder that clients had used.</summary>
    [Theory]
    [InlineData(false, FenceKind.WrongLog, "silent", typeof(Start))]
    [InlineData(false, FenceKind.WrongLog, "30+recovered", typeof(Refuse))]
    [InlineData(false, FenceKind.Outgrown, "silent", typeof(Refuse))]
    [InlineData(true, FenceKind.WrongLog, "silent", typeof(Refuse))]
    public void OnlyMember_OutlivesItsFormerPeers_OnlyIfItWasRestored(
        bool isFounded,
        FenceKind kind,
        string answer,
        Type expected
    )
    {
        _members.RemoveRange(1, 2);
        _fence.Kind = kind;
        _stored.IsFounded = isFounded;
        _stored.Lineage.Add(new CommittedTerm(TermOf(2, first: 2, last: 10)) { LeaderRun = 7 });

        Decide(answer).Should().BeOfType(expected);
    }

    [Fact]
    public void UnlistedPeer_ThatObjectsLater_IsAwaitedToo()
    {
        var log = Open();

        log.Decide(Peers("10 10 20+knows"), default).Fence!.Objectors.Should().Equal(UrlOf(2), UrlOf(4));

        log.Decide(Peers("10 10 silent"), default).Should().BeOfType<Wait>().Which.Reason.Should().Contain(UrlOf(4));
        log.Decide(Peers("10 10 10"), default).Should().BeOfType<Start>();
    }

    [Theory]
    [InlineData("silent 12")]
    [InlineData("20+knows 12")]
    public void Objector_ThatWasRemoved_NoLongerCounts(string answers)
    {
        var peers = Peers(answers);
        var log = Open();
        log.Decide(peers, default).Should().BeOfType<Wait>();

        peers[1].Report.Members.RemoveAt(1);
        peers[1].Report.Removed.Add(2);

        log.Decide(peers, default).Should().BeOfType<Start>();
    }

    [Fact]
    public void OnlyMember_WhoseFenceNamesNoObjector_StaysOutEvenIfItWasRestored()
    {
        _members.RemoveRange(1, 2);
        _fence.Objectors.Clear();
        _stored.Lineage.Add(new CommittedTerm(TermOf(2, first: 2, last: 10)) { LeaderRun = 7 });

        Decide("silent").Should().BeOfType<Refuse>();
    }

    [Theory]
    [InlineData("empty empty", typeof(Start))]
    [InlineData("silent empty", typeof(Wait))]
    public void LogThatBeganAgain_StartsOnceAllAreEmptied(string answers, Type expected)
    {
        _stored.History = 0;
        _fence.Kind = FenceKind.BegunAgain;

        Decide(answers).Should().BeOfType(expected);
    }

    [Theory]
    [InlineData("silent silent", typeof(Refuse))]
    [InlineData("20+knows 10", typeof(Refuse))]
    [InlineData("silent 10", typeof(Wait))]
    public void Process_StaysUpForThreeSeconds_AndLongerOnlyBesidePeersThatAgree(string answers, Type expected)
    {
        var log = Open();
        var start = default(Instant);

        log.Decide(Peers(answers), start).Should().BeOfType<Wait>();
        log.Decide(Peers(answers), start + TimeSpan.FromSeconds(3)).Should().BeOfType(expected);
    }

    /// <summary>The decision after the same answers have come for a minute.</summary>
    private StartDecision Decide(string answers)
    {
        var log = Open();
        var start = default(Instant);
        log.Decide(Peers(answers), start);
        return log.Decide(Peers(answers), start + TimeSpan.FromMinutes(1));
    }

    private FencedLog Open()
    {
        var end = new LogIndex(10);
        var status = new NodeStatus
        {
            Cluster = new ClusterId(1),
            Self = new MemberId(1),
            Members = _members,
            LastTerm = new Term(2),
            LastIndex = end,
            CommitIndex = end,
            CommitTerm = (new LogIndex(4), new Term(2)),
            AppliedIndex = end,
        };
        var opened = new OpenedData
        {
            Self = status.Self,
            LogEnd = end,
            HasHadLeader = true,
        };
        return new FencedLog(_fence, new Handshakes(new IdentityRecord(_stored, opened, new Prng(1))), status, "/data");
    }

    private List<AskedPeer> Peers(string answers) =>
        [
            .. answers
                .Split(' ')
                .Select((answer, i) => new AskedPeer("", [UrlOf(i + 2)], ReportOf((ulong)i + 2, answer))),
        ];

    private MemberReport ReportOf(ulong member, string answer)
    {
        if (answer == "silent")
            return new MemberReport();
        if (answer == "empty")
            return new MemberReport
            {
                Kind = Kind.Empty,
                Cluster = 1,
                Member = member,
            };
        var words = answer.Split('+');
        var end = ulong.Parse(words[0], CultureInfo.InvariantCulture);
        var committed = words.Contains("uncommitted") ? 10 : end;
        var identity = new Introduction
        {
            Member = words.Contains("clone") ? 3 : member,
            Directory = member,
            Run = 1,
            LogEnd = end,
            History = words.Contains("recovered") ? History + 1 : History,
            HasLeader = words.Contains("led"),
            Others =
            {
                new Acquaintance
                {
                    Member = 1,
                    Directory = 1,
                    Applied = words.Contains("knows") ? 20UL : 5,
                },
            },
            Lineage = { LineageOf(words[^1], committed) },
        };
        var listed = words.Contains("grown") ? _members.Append(MemberOf(4)) : _members;
        return new MemberReport
        {
            Kind = Kind.HasData,
            Cluster = words.Contains("stranger") ? 2UL : 1,
            Member = identity.Member,
            Applied = committed,
            LastTerm = identity.Lineage[^1].Term,
            LastIndex = end,
            Members = { listed.Select(static other => other.ToRecord()) },
            Identity = words.Contains("release") ? null : identity,
        };
    }

    private static IEnumerable<CommittedTerm> LineageOf(string word, ulong committed) =>
        word switch
        {
            "branched" => [TermOf(2, first: 4, last: 7), TermOf(3, first: 8, committed)],
            "elected" => [TermOf(2, first: 4, last: 10), TermOf(3, first: 11, committed)],
            "aged" => [TermOf(100, first: 100, committed)],
            _ => [TermOf(2, first: 4, committed)],
        };

    private static CommittedTerm TermOf(ulong term, ulong first, ulong last) =>
        new()
        {
            Term = term,
            First = first,
            Last = last,
        };

    private static Member MemberOf(int number) =>
        new()
        {
            Id = new MemberId((ulong)number),
            Name = $"m{number}",
            PeerUrls = [UrlOf(number)],
        };

    private static string UrlOf(int number) => $"http://m{number}:2380";
}
