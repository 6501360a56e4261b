using System.Globalization;
using KvStore.Primitives;
using static KvStore.Node.PeerVerdict;
using static KvStore.Node.Tests.KnowingMember;

namespace KvStore.Node.Tests;

/// <summary>
/// Tests how <see cref="Handshakes"/> tell a member that older copies have overtaken from one that was only away.
/// A member's life is a list of steps: "3:10-20" commits the entries 10 to 20 of term 3, "3:10-20!" does so as the
/// leader, and "@20" restarts with a log that ends at entry 20.
/// </summary>
public sealed class DivergedLogTests
{
    private readonly Prng _prng = new(1);
    private readonly KnowingMember[] _members;

    public DivergedLogTests()
    {
        _members = Found(3, _prng);
        Run(history: 0x1111, _members);
    }

    [Theory]
    [InlineData("2:4-20 @20", "2:4-9 3:10-90")]
    [InlineData("2:4-20 @20", "2:4-19 3:20-90")]
    [InlineData("2:4-20 @20", "3:10-50 @50 4:51-90")]
    [InlineData("5:15-20 @20", "3:10-50 @50 6:51-90")]
    [InlineData("5:15-20", "3:10-15 6:80-90")]
    [InlineData("3:10-20! @20", "3:10-90!")]
    [InlineData("3:10-20! @19", "3:10-90!")]
    [InlineData("3:10-20! @20", "3:10-50! @50 4:51-90")]
    public void OvertakenMember_IsFenced_AndTheMajorityIsNot(string ofSound, string ofCopy)
    {
        var sound = Live(_members[0], ofSound);
        var copy = WithLeader(Live(_members[1], ofCopy));

        (sound.Meet(copy), copy.Meet(sound)).Should().Be((Diverged, Diverged));

        sound.Known.Fence!.Reason.Should().ContainAll("older copies", "Keep its data", "replace", "member recover");
        sound.Known.Fence.Reason.Should().Match("*first start those that are down*member recover*");
        copy.Known.Fence.Should().BeNull();
    }

    [Theory]
    [InlineData("away", "2:4-20! @20", "2:4-20 3:21-50! @50 4:51-90")]
    [InlineData("away within a term", "2:4-20 @20", "2:4-90!")]
    [InlineData("the peer's rollback was repaired", "2:4-20 @20", "2:4-20 @9 2:4-30 3:31-90!")]
    [InlineData("the file is newer than the log", "2:4-20 @18 2:4-18", "2:4-18 3:19-90!")]
    [InlineData("a snapshot has ended a branch", "2:4-20 3:10-80", "3:10-90")]
    [InlineData("a snapshot has ended a branch long ago", "2:4-20 4:60-80", "3:10-50 4:51-90")]
    [InlineData("no leader wrote the founding entries", "1:1-5", "2:4-90")]
    public void Member_OnTheSameLog_IsAdmitted(string why, string ofReturning, string ofPeer)
    {
        var returning = Live(_members[0], ofReturning);
        var peer = WithLeader(Live(_members[1], ofPeer));

        (returning.Meet(peer), peer.Meet(returning)).Should().Be((Admitted, Admitted), why);
    }

    [Theory]
    [InlineData("3:10-90", false, false)]
    [InlineData("3:10-90", true, true)]
    [InlineData("3:10-15", true, false)]
    public void Peer_OfAnotherBranch_FencesNoMemberThatMayWork(string ofPeer, bool peerHasLeader, bool hasLeader)
    {
        var member = WithLeader(Live(_members[0], "2:4-20"), hasLeader);
        var peer = WithLeader(Live(_members[1], ofPeer), peerHasLeader);

        member.Meet(peer).Should().Be(Diverged);

        member.Known.Fence.Should().BeNull();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void OlderCopy_WithWritesOfItsOwn_IsABranch_ThatOnlyAVoterFences(bool isLearner)
    {
        var objector = Live(_members[0], "2:4-20");
        objector.Meet(Live(_members[1], "2:4-20"));
        var copy = WithLeader(Live(_members[1], "@9 3:10-12"));
        var listed = copy.Status.Members.Select(member =>
            member with
            {
                IsLearner = isLearner && member.Id == objector.Id,
            }
        );
        copy.Status = copy.Status with { Members = [.. listed] };

        (copy.Meet(objector), objector.Meet(copy)).Should().Be((Diverged, Diverged));

        if (isLearner)
            copy.Known.Fence.Should().BeNull();
        else
            copy.Known.Fence!.Reason.Should().Contain("may have writes").And.NotContain("put the newest one back");
    }

    [Fact]
    public void DivergedPeer_IsRememberedUntilItIsAdmitted()
    {
        var sound = Live(_members[0], "2:4-20");
        var copy = Live(_members[1], "@9 3:10-12");

        sound.Meet(copy);
        sound.Known.HasDivergedFrom(copy.Id).Should().BeTrue();

        sound.Meet(Live(_members[1], "2:4-20"));
        sound.Known.HasDivergedFrom(copy.Id).Should().BeFalse();
    }

    [Fact]
    public void Member_ThatGotASnapshot_LearnsTheEarlierTerms_AndStoresThemAtOnce()
    {
        var sound = Live(_members[0], "3:10-20!");
        var late = Live(_members[2], "4:80-90");
        var before = late.Known.Record.LastUrgentChange;

        late.Meet(Live(_members[1], "3:10-50! 4:51-90")).Should().Be(Admitted);

        late.Known.Record.LastUrgentChange.Should().BeGreaterThan(before);
        sound.Meet(late.Restart()).Should().Be(Diverged);
    }

    [Theory]
    [InlineData(63, Diverged)]
    [InlineData(64, Admitted)]
    public void Branch_IsRememberedFor64Terms(int laterTerms, PeerVerdict verdict)
    {
        var copy = Live(_members[1], "3:10-50");
        foreach (var term in Enumerable.Range(100, laterTerms))
            Live(copy, $"{term}:{term}-{term}");

        Live(_members[0], "2:4-20").Meet(copy).Should().Be(verdict);
    }

    [Fact]
    public void Directory_ConvertedFromEtcdAgain_ForgetsTheTermsOfTheFirstAttempt()
    {
        var member = Live(_members[0], "3:10-20!");
        var opened = new OpenedData
        {
            Self = member.Id,
            LogEnd = new LogIndex(50),
            MembersOfEtcd = [member.Id],
        };

        new IdentityRecord(member.Known.Record.ToStore(), opened, _prng).ToStore().Lineage.Should().BeEmpty();
    }

    private static KnowingMember Live(KnowingMember member, string steps)
    {
        foreach (var step in steps.Split(' '))
        {
            var words = step.Trim('@', '!').Split(':', '-');
            var numbers = Array.ConvertAll(words, static word => ulong.Parse(word, CultureInfo.InvariantCulture));
            if (numbers is not [var term, var first, var last])
            {
                member = member.Restart(logEnd: numbers[0]);
                continue;
            }

            member.Apply(last);
            member.Known.Update(
                member.Status with
                {
                    Role = step.EndsWith('!') ? NodeRole.Leader : NodeRole.Follower,
                    Term = new Term(term),
                    CommitTerm = (new LogIndex(first), new Term(term)),
                    CommitIndex = new LogIndex(last),
                }
            );
            member.Status = member.Status with { CommitIndex = new LogIndex(last) };
        }

        return member;
    }

    private static KnowingMember WithLeader(KnowingMember member, bool hasLeader = true)
    {
        member.Status = member.Status with { Leader = hasLeader ? member.Id : MemberId.None };
        return member;
    }
}
