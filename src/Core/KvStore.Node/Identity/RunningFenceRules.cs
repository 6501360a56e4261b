using System.Linq;
using KvStore.Primitives;
using KvStore.Protocol.Identities;

namespace KvStore.Node;

/// <summary>
/// Decides whether a running member must fence itself (FENCES.md). <see cref="FenceRules"/> judge a starting one. Pure.
/// </summary>
/// <param name="record">What this member has stored.</param>
/// <param name="status">This member's status.</param>
/// <param name="hasAdmittedPeer">True if this process may have received entries.</param>
internal sealed class RunningFenceRules(IdentityRecord record, NodeStatus status, bool hasAdmittedPeer)
{
    public Fence OfQuarantine(string why) => NewLogFence(FenceReasons.LogDiffers(status.Self, why), applied: 0);

    /// <summary>Returns the fence that the verdict on a peer means for this member, or null.</summary>
    public Fence? OfVerdict(PeerVerdict verdict, Introduction peer, PeerJudge judge)
    {
        var reason = verdict switch
        {
            PeerVerdict.OwnDirectoryIsNew => FenceReasons.OtherDirectory(status.Self),
            PeerVerdict.OwnDirectoryIsOld when YieldsAsCopy(peer) => FenceReasons.OlderCopy(status.Self, NameOf(peer)),
            PeerVerdict.Diverged when YieldsAsDiverged(peer, judge) => FenceReasons.Diverged(status.Self),
            _ => null,
        };
        if (reason is null)
            return null;
        Check.That(
            verdict == PeerVerdict.Diverged || judge.IsKnownAsOlderCopy(peer) || judge.KnowsOtherDirectory(peer),
            "FENCE-2: a peer fences only a log that has diverged, is not the newest, or is not the member's own"
        );

        var fence = NewLogFence(reason, judge.AppliedKnownTo(peer));
        if (peer.Address != "")
            fence.Objectors.Add(peer.Address);
        fence.Kind = KindOf(verdict, peer, judge);
        // No length makes another directory's log the right one.
        if (verdict == PeerVerdict.OwnDirectoryIsNew)
            fence.LogEnd = 0;
        return fence;
    }

    /// <summary>
    /// The kind is more than a label. A lone member's fence of the kind WrongLog may be taken for that of a restore,
    /// which is lifted when the objector is silent.
    /// </summary>
    private FenceKind KindOf(PeerVerdict verdict, Introduction peer, PeerJudge judge)
    {
        if (verdict == PeerVerdict.OwnDirectoryIsNew && (record.Content.IsFounded || !judge.MayBeInUse))
            return FenceKind.BegunAgain;
        var isCopyOfLoneMember = record.SharesHistory(peer) && record.Content.Others.Count == 0;
        return IsOutgrown(peer) || isCopyOfLoneMember ? FenceKind.Outgrown : FenceKind.WrongLog;
    }

    /// <summary>
    /// An older copy obeys every peer, with one exception: a forgotten member, which the copies do not list, must not
    /// stop copies that serve and are most of its cluster.
    /// </summary>
    private bool YieldsAsCopy(Introduction peer) => status.Lists(peer.Member) || IsOutgrown(peer) || !status.HasLeader;

    /// <summary>
    /// A diverged log yields to a peer whose leader could overwrite it. It also yields to a peer that knows it to be an
    /// older copy, if that peer is a voter, or its cluster has outgrown this copy.
    /// </summary>
    private bool YieldsAsDiverged(Introduction peer, PeerJudge judge)
    {
        var isOvertaken = !status.HasLeader && peer.HasLeader && peer.Applied > status.CommitIndex.Value;
        var mayObject = status.ListsAsVoter(peer.Member) || IsOutgrown(peer);
        return isOvertaken || (judge.IsKnownAsOlderCopy(peer) && mayObject);
    }

    /// <summary>True if most of the members that the peer lists are no voters in this member's log.</summary>
    private bool IsOutgrown(Introduction peer)
    {
        var others = peer.Others.Where(static other => other.IsListed).Select(static other => other.Member);
        var members = others.Append(peer.Member).ToList();
        var unknown = members.Count(member => !status.ListsAsVoter(member));
        return record.SharesHistory(peer) && unknown > members.Count / 2;
    }

    private string NameOf(Introduction peer) => status.NameOf(new MemberId(peer.Member));

    private Fence NewLogFence(string reason, ulong applied)
    {
        // A longer log at a later start shows that the right log has come back. That is proof only if this log cannot
        // grow any more, by entries that still wait in a lane.
        var mayGrow = hasAdmittedPeer || status.CountVoters() < 2;
        return new Fence
        {
            Kind = FenceKind.WrongLog,
            Reason = reason,
            Applied = applied,
            LogEnd = mayGrow ? 0 : Math.Max(applied, status.LastIndex.Next.Value),
        };
    }
}
