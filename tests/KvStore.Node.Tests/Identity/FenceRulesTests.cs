using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.Protocol.Starts;
using KvStore.StateMachine;
using Kind = KvStore.Protocol.Starts.MemberReport.Types.Kind;

namespace KvStore.Node.Tests;

/// <summary>
/// Tests when a starting member is fenced: its data directory is refused, and the refusal is stored for later starts.
/// The member is m1, and its peers are m2 and m3.
/// </summary>
public sealed class FenceRulesTests
{
    private static readonly BootstrapPlan _founding = FoundingWith("token");

    /// <summary>
    /// A row lists what the two peers answer at each start of the member, with commas between the starts. Then comes
    /// the reason for which the last start is refused, or null.
    /// </summary>
    [Theory]
    [InlineData("silent silent", null)]
    [InlineData("founded silent", null)]
    [InlineData("data silent", null)]
    [InlineData("mistyped silent", null)]
    [InlineData("stranger data", null)]
    [InlineData("met silent", "already been bootstrapped")]
    [InlineData("recovered silent", "already been bootstrapped")]
    [InlineData("met silent, silent silent", "already been bootstrapped")]
    [InlineData("met silent, silent data", "already been bootstrapped")]
    [InlineData("met silent, founded silent", "already been bootstrapped")]
    [InlineData("met silent, silent stranger, silent data", "cluster ID mismatch")]
    [InlineData("met silent, founded founded", null)]
    [InlineData("stranger silent", "cluster ID mismatch")]
    [InlineData("stranger silent, silent founded", "cluster ID mismatch")]
    [InlineData("stranger silent, founded silent", null)]
    [InlineData("stranger silent, silent data", null)]
    [InlineData("etcd silent, silent silent", "cannot join etcd")]
    [InlineData("etcd silent, data silent", null)]
    public void Founder_IsFencedByAnAnswer_AndNeverFreedBySilence(string starts, string? reason)
    {
        Fence? fence = null;
        foreach (var answers in starts.Split(", "))
            fence = JudgeEmpty(_founding, answers, fence);

        AssertReason(fence, reason);
    }

    [Fact]
    public void EmptyDirectory_IsFreeForANewIdOrToken_ButNotToJoinUnderItsOldId()
    {
        var fence = JudgeEmpty(_founding, "met silent", stored: null);
        BootstrapPlan JoinAs(MemberId id) => BootstrapPlan.Join(_founding.Cluster, id, _founding.Members);

        JudgeEmpty(JoinAs(_founding.Self), "silent data", fence).Should().NotBeNull().And.Be(fence);
        JudgeEmpty(JoinAs(new MemberId(4)), "met silent", fence).Should().BeNull();
        JudgeEmpty(FoundingWith("another token"), "silent silent", fence).Should().BeNull();
    }

    [Theory]
    [InlineData("m1", "m1", null)]
    [InlineData("renamed", "m1", null)]
    [InlineData("m1", "moved", null)]
    [InlineData("renamed", "moved", null)]
    [InlineData("m2", "m1", null)]
    [InlineData("m1", "m2", null)]
    [InlineData("m2", "m2", "the flags describe member")]
    public void Directory_IsForeignOnlyUnderTheNameAndAddressOfAnother(string name, string host, string? reason) =>
        AssertReason(FenceRules.OfOwner(Status, new OwnFlags(name, UrlsOf(host)), [], stored: null), reason);

    [Fact]
    public void Directory_AtTheAddressOfAnAddedMember_IsForeign()
    {
        var peer = Listing([.. _founding.Members, new Member { Id = new MemberId(4), PeerUrls = UrlsOf("m4") }]);

        AssertReason(
            FenceRules.OfOwner(Status, new OwnFlags("m4", UrlsOf("m4")), [peer], stored: null),
            "describe member 4"
        );
    }

    [Fact]
    public void Member_ThatGotAnothersAddressWhileDown_StartsOnceAPeerSaysSo()
    {
        var flags = new OwnFlags("m2", UrlsOf("m2"));
        var fence = FenceRules.OfOwner(Status, flags, [], stored: null);
        var peer = Listing([new Member { Id = _founding.Self, PeerUrls = flags.PeerUrls }]);

        AssertReason(fence, "the flags describe member");
        FenceRules.OfOwner(Status, flags, [], fence).Should().Be(fence);
        FenceRules.OfOwner(Status, flags, [peer], fence).Should().BeNull();
    }

    [Theory]
    [InlineData("m1", "m1", true)]
    [InlineData("m2", "m2", false)]
    [InlineData("m1", "m4", false)]
    public void Replay_ThatHasListedOnlyTheOwner_IsAwaitedUnlessTheFlagsFit(string name, string host, bool isKnown)
    {
        var owner = _founding.Members.Single(static member => member.Name == "m1");
        var replaying = Status with { Members = [owner], CommitIndex = new LogIndex(9) };

        FenceRules.KnowsOwner(replaying, new OwnFlags(name, UrlsOf(host))).Should().Be(isKnown);
    }

    [Fact]
    public void Replacement_ThatKnowsOnlyTheMemberItReplaces_IsNotForeign() =>
        FenceRules
            .MayBeForeign(Status with { Self = new MemberId(4) }, new OwnFlags("m1", UrlsOf("m1")))
            .Should()
            .BeFalse();

    private static NodeStatus Status =>
        new()
        {
            Cluster = _founding.Cluster,
            Self = _founding.Self,
            Members = _founding.Members,
        };

    private static void AssertReason(Fence? fence, string? reason)
    {
        if (reason is null)
            fence.Should().BeNull();
        else
            (fence?.Reason).Should().Contain(reason);
    }

    private static Fence? JudgeEmpty(BootstrapPlan plan, string answers, Fence? stored)
    {
        var peers = answers.Split(' ').Select(static (answer, i) => Peer($"m{i + 2}", answer));
        var facts = new StartFacts
        {
            State = InitialState.New,
            DataDirectory = "/data",
            Name = "m1",
            PeerUrls = UrlsOf("m1"),
            Founding = _founding,
            Peers = [.. peers],
        };
        return FenceRules.OfEmpty(facts, plan, stored);
    }

    private static AskedPeer Listing(Member[] members)
    {
        var peer = Peer("m3", "data");
        peer.Report.Applied = 9;
        peer.Report.Members.AddRange(members.Select(static member => member.ToRecord()));
        return peer;
    }

    private static AskedPeer Peer(string name, string answer)
    {
        var report = new MemberReport
        {
            Kind = answer switch
            {
                "silent" => Kind.Silent,
                "etcd" => Kind.Etcd,
                "founded" or "mistyped" => Kind.Founded,
                _ => Kind.HasData,
            },
            Cluster = answer is "stranger" or "mistyped" ? 99 : _founding.Cluster.Value,
        };
        if (answer == "met")
            report.Met.Add(_founding.Self.Value);
        if (answer == "recovered")
            report.Removed.Add(_founding.Self.Value);
        return new AskedPeer(name, UrlsOf(name), report);
    }

    private static BootstrapPlan FoundingWith(string token) =>
        BootstrapPlan.Found([("m1", UrlsOf("m1")), ("m2", UrlsOf("m2")), ("m3", UrlsOf("m3"))], token, "m1");

    private static string[] UrlsOf(string host) => [$"http://{host}:2380"];
}
