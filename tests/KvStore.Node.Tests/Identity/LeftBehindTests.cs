using KvStore.Platform;
using KvStore.Primitives;
using static KvStore.Node.Tests.KnowingMember;

namespace KvStore.Node.Tests;

/// <summary>
/// A member that starts a new cluster from its data, by `member recover` or --force-new-cluster, must never cause its
/// former peers to stop.
/// </summary>
public sealed class LeftBehindTests
{
    private const ulong History = 0x1111;

    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(3);

    private readonly Prng _prng = new(1);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void MemberThatWentOnAlone_NeverTellsAFormerPeerThatItWasRemoved(bool isForced)
    {
        var old = Found(3, _prng);
        var restored = Restore(3, revision: 9, _prng);
        Run(History, old);
        Run(History + 1, restored);
        var withoutHistoryId = Upgrade(3, _prng);
        foreach (var cluster in new[] { old, restored, withoutHistoryId })
        {
            var alone = cluster[0].GoOnAlone(isForced).Restart();
            alone.Meet(cluster[1]).Should().Be(PeerVerdict.LeftBehind);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void MemberThatWentOnAlone_AlsoLeavesBehindAMemberThatItNeverKnew(bool isForced)
    {
        var old = Found(3, _prng);
        Run(History, old);
        var added = Join(4, _prng, old[1], old[2]);
        added.Meet(old[1]);
        added.Status = added.Status with { Members = old[1].Status.Members };
        old[0].GoOnAlone(isForced).Meet(added).Should().Be(PeerVerdict.LeftBehind);
    }

    [Fact]
    public void MemberThatWentOnAlone_StillRemovesMembersOfItsOwn()
    {
        var alone = Found(3, _prng)[0].GoOnAlone(isForced: false);
        var joined = Join(4, _prng, alone);
        joined.Meet(alone);
        alone.Remove(joined);
        alone.Meet(joined).Should().Be(PeerVerdict.Admitted);
    }

    [Fact]
    public void WorkingCluster_ThatRemovedTheMemberThatWentOnAlone_DoesNotStopIt()
    {
        var old = Found(3, _prng);
        Run(History, old);
        old[1].Remove(old[0]);
        old[1].Meet(old[0].GoOnAlone(isForced: true)).Should().Be(PeerVerdict.OtherHistory);
    }

    [Fact]
    public void MemberWithoutAHistoryId_IsNotStoppedByARestoredCopyOfItsCluster()
    {
        var restored = Restore(3, revision: 9, _prng);
        Run(History, restored);
        Upgrade(3, _prng)[1].Meet(restored[0]).Should().Be(PeerVerdict.OtherHistory);
        Found(3, _prng)[1].Meet(restored[0]).Should().Be(PeerVerdict.OwnDirectoryIsNew);
    }

    [Fact]
    public void Member_ThatWasLeftBehind_RunsOn_AndServesUnlessItStaysWithoutALeader()
    {
        var members = Found(3, _prng);
        var known = members[0].Known;
        var started = members[0].Status;
        var now = default(Instant) + TimeSpan.FromMinutes(1);
        known.Answers.IsLeftBehind(started, now, _patience).Should().BeFalse();
        known.Answers.OnAnswer(members[2].Id, PeerRefusal.LeftBehind);

        known.Answers.IsRemoved(started).Should().BeFalse();
        known.Answers.IsLeftBehind(started, now, _patience).Should().BeTrue();
        known.Answers.IsLeftBehind(started with { Leader = members[1].Id }, now, _patience).Should().BeFalse();
        var electing = started with { LeaderLostAt = now };
        known.Answers.IsLeftBehind(electing, now + _patience, _patience).Should().BeFalse();
        known.Answers.IsLeftBehind(electing, now + (2 * _patience), _patience).Should().BeTrue();
        members[0].Remove(members[2]);
        known.Answers.IsLeftBehind(members[0].Status, now, _patience).Should().BeFalse();
    }

    [Fact]
    public void RemovalByTheOwnCluster_NeedsOneAnswer()
    {
        var members = Found(3, _prng);
        members[0].Known.Answers.OnAnswer(members[1].Id, PeerRefusal.Removed);
        members[0].Known.Answers.OnAnswer(members[1].Id, PeerRefusal.Other);
        members[0].Known.Answers.IsRemoved(members[0].Status).Should().BeTrue();
    }
}
