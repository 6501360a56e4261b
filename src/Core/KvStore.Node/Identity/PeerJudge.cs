using System.Linq;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.Protocol.Starts;

namespace KvStore.Node;

/// <summary>
/// Decides whether a peer really is the member that it claims to be, with the right data directory and cluster history
/// (C8, C11; ADR 0039). Cluster and member IDs cannot tell, because they are computed from flags. Pure.
/// </summary>
/// <param name="record">What this member has stored.</param>
/// <param name="status">This member's status.</param>
/// <param name="hasKeys">True if clients have written to this member's store.</param>
public sealed class PeerJudge(IdentityRecord record, NodeStatus status, bool hasKeys)
{
    /// <summary>The peers that this process has admitted.</summary>
    internal IReadOnlyCollection<MemberId> Admitted { get; init; } = [];

    internal bool MayBeInUse => record.Opened.HasHadLeader || hasKeys;

    private Introduction Own => record.Content;

    private ulong History => record.History;

    /// <summary>
    /// The refusal that a verdict means for the peer. An admitted peer is still refused if it was removed.
    /// </summary>
    public static PeerRefusal RefusalFor(PeerVerdict verdict) =>
        verdict switch
        {
            PeerVerdict.Admitted => PeerRefusal.None,
            PeerVerdict.OtherHistory => PeerRefusal.OtherHistory,
            PeerVerdict.LeftBehind => PeerRefusal.LeftBehind,
            PeerVerdict.DirectoryIsNew or PeerVerdict.DirectoryIsOld => PeerRefusal.WrongDirectory,
            PeerVerdict.Diverged => PeerRefusal.WrongDirectory,
            _ => PeerRefusal.Other,
        };

    /// <summary>Judges a peer by its introduction, which may be a brief one, with only IDs.</summary>
    /// <remarks>
    /// The first row that applies gives the verdict.
    /// <code>
    /// This member has gone on alone, and the peer is of the cluster that it left
    ///    1  the peer does not show this member's history ID       LeftBehind
    /// The peer was removed from the cluster
    ///    2  it belongs to another history or restore              OtherHistory
    ///    3  otherwise (it is then told of its removal)            Admitted
    /// Any other peer
    ///    4  it knows this member with another directory           OwnDirectoryIsNew if ours is at fault,
    ///                                                             otherwise OtherHistory
    ///    5  it belongs to another history or restore              OtherHistory
    ///    6  its committed log contradicts ours                    Diverged
    ///    7  it saw this member apply entries that our log lacks   OwnDirectoryIsOld
    ///    8  this member knows it with another directory           DirectoryIsNew
    ///    9  its introduction is brief, so it has no indexes       Admitted
    ///   10  its log lacks entries that it applied in another run  DirectoryIsOld
    ///   11  it is joining, and this member does not list it       NotYet
    ///   12  this member is joining, and the peer does not list it NotYet
    ///   13  only the peer has a history ID, and this member
    ///       lists itself but not the peer                         NotYet
    ///   14  otherwise                                             Admitted
    /// </code>
    /// </remarks>
    public PeerVerdict Judge(MemberId from, Introduction peer)
    {
        var isRemoved = status.HasRemoved(from.Value);
        // The cluster that this member has left may have added the peer later, so the peer need not be among the
        // removed.
        var listsThisMember = peer.History != 0 && peer.Find(Own.Member) is { IsListed: true };
        var isFormerPeer = isRemoved || (listsThisMember && status.RemovedMembers.Count > 0);
        if (isFormerPeer && peer.History != History && record.HasGoneOnAlone)
            return PeerVerdict.LeftBehind;

        var known = Own.Find(from.Value);
        var ofUs = peer.Find(Own.Member);
        var historiesDiffer = History != 0 && peer.History != 0 && History != peer.History;
        var restoresDiffer = IsOfAnotherRestore(peer, known, ofUs);
        // A removed peer of another history is not admitted, because an admitted one is told of its removal. It would
        // stop, and tell the operator to delete its data.
        if (isRemoved)
            return historiesDiffer || restoresDiffer ? PeerVerdict.OtherHistory : PeerVerdict.Admitted;

        if (KnowsOtherDirectory(peer))
            return IsOwnDirectoryAtFault(peer) ? PeerVerdict.OwnDirectoryIsNew : PeerVerdict.OtherHistory;

        if (historiesDiffer || restoresDiffer || IsStrangerToRestore(peer) || HasAdmittedRivalOf(peer))
            return PeerVerdict.OtherHistory;

        // An older copy that has committed entries of its own must not be taken for one that can be discarded.
        if (record.SharesHistory(peer) && record.Lineage.HasDivergedFrom(peer.Lineage))
            return PeerVerdict.Diverged;

        if (IsKnownAsOlderCopy(peer))
            return PeerVerdict.OwnDirectoryIsOld;

        var peerDirectoryDiffers = known.HasOtherDirectoryThan(peer.Directory) || LacksEtcdData(known, peer);
        if (peerDirectoryDiffers)
            return PeerVerdict.DirectoryIsNew;

        var isBrief = peer.Run == 0;
        if (isBrief)
            return PeerVerdict.Admitted;

        // Compare the end of the peer's log only with an applied index that an earlier process of the peer reported,
        // because introductions from the same process may arrive out of order.
        var peerLogLacksEntries = known is not null && known.Run != peer.Run && known.Applied > peer.LogEnd;
        if (peerLogLacksEntries)
            return PeerVerdict.DirectoryIsOld;

        // A joining peer may belong to another cluster with the same IDs. Its stream would stay open after it has
        // learned its history ID, and it could later depose this member's leader and overwrite this member's log.
        var isPeerJoining = peer is { History: 0, LogEnd: 0 };
        if (isPeerJoining && !status.Lists(from.Value))
            return PeerVerdict.NotYet;

        // A joining member has no history ID to compare yet. A leftover member of an earlier cluster may answer it, but
        // does not list it as a member.
        var isJoining = record.Opened.IsNew && History == 0 && status.AppliedIndex == LogIndex.Zero;
        var isUnknownToPeer = peer.History != 0 && ofUs is not { IsListed: true };
        if (isJoining && isUnknownToPeer)
            return PeerVerdict.NotYet;

        // A cluster that was restored without this member may have added the peer, and nothing in the introduction
        // shows that. So a member that knows the member list takes its first history ID only from a listed peer.
        var knowsMembers = status.Lists(Own.Member);
        var mayBeAddedElsewhere = History == 0 && peer.History != 0 && knowsMembers && !status.Lists(from.Value);
        return mayBeAddedElsewhere ? PeerVerdict.NotYet : PeerVerdict.Admitted;
    }

    /// <summary>
    /// True if a peer's answer shows that it has nothing against this member's log. Once the log has a history, an
    /// emptied peer cannot speak for its former directory, whose disk may only be unmounted.
    /// </summary>
    internal bool AgreesWith(MemberReport report)
    {
        if (report.Identity is not { } peer)
            return report.Kind == MemberReport.Types.Kind.Empty && History == 0;
        // A recovered peer has forgotten this member's directory, and counts the objectors as removed.
        if (report.Removed.Contains(Own.Member))
            return false;
        var isComparable = History == 0 || (record.SharesHistory(peer) && !record.Lineage.IsForgottenBy(peer.Lineage));
        var verdict = Judge(new MemberId(peer.Member), peer);
        return isComparable && verdict is PeerVerdict.Admitted or PeerVerdict.DirectoryIsOld;
    }

    /// <summary>The last entry that the peer has seen this member apply.</summary>
    internal ulong AppliedKnownTo(Introduction peer) => peer.Find(Own.Member)?.Applied ?? 0;

    /// <summary>True if the peer knows this member with another directory.</summary>
    internal bool KnowsOtherDirectory(Introduction peer)
    {
        var ofUs = peer.Find(Own.Member);
        return ofUs.HasOtherDirectoryThan(Own.Directory) || LacksEtcdData(ofUs, Own);
    }

    internal bool IsKnownAsOlderCopy(Introduction peer) => AppliedKnownTo(peer) > record.LogEnd(status);

    /// <summary>
    /// Decides which side is wrong when the peer remembers another data directory ID for this member. True if this
    /// member is wrong and must stop. A leftover peer of an old cluster must not be able to stop a member that was
    /// restored on purpose, or a cluster that has started again.
    /// </summary>
    private bool IsOwnDirectoryAtFault(Introduction peer)
    {
        if (record.SharesHistory(peer))
            return true;
        if (Own.RestoredAt != 0)
            return false;
        var isAlone = History != 0 && Own.Others.Count == 0;
        // The peer may belong to an unrelated cluster. So data that clients may have used is fenced in only one case:
        // this member was emptied and has founded a cluster alone, while the peer's cluster has a leader.
        return MayBeInUse ? isAlone && peer.HasLeader : isAlone || History == 0;
    }

    private bool IsOfAnotherRestore(Introduction peer, Acquaintance? known, Acquaintance? ofUs)
    {
        var shouldBeAlike = known is { IsRestoredToo: true } || ofUs is { IsRestoredToo: true };
        return (shouldBeAlike && peer.RestoredAt != Own.RestoredAt)
            || (peer.RestoredAt != 0 && known.HasOtherDirectoryThan(peer.Directory));
    }

    /// <summary>
    /// True if this member was restored from a snapshot, and the peer is neither in the current member list nor known
    /// to share this member's history ID. Raft would follow such a peer as leader, although it may belong to the
    /// cluster from before the restore.
    /// </summary>
    private bool IsStrangerToRestore(Introduction peer) =>
        Own.RestoredAt != 0 && !status.Lists(peer.Member) && !record.SharesHistory(peer);

    /// <summary>
    /// True if a third member was restored twice, and this process has admitted one directory, but the peer knows the
    /// other. This member may be electing a leader with the admitted directory, so it must not take the peer's history
    /// ID. If the peer has a leader, the majority is on the peer's side.
    /// </summary>
    private bool HasAdmittedRivalOf(Introduction peer)
    {
        if (History != 0 || peer.History == 0 || peer.HasLeader)
            return false;
        var restored = Own.Others.Where(static other => other is { IsRestoredToo: true, Directory: not 0 });
        var admitted = restored.Where(other => Admitted.Contains(new MemberId(other.Member)));
        return admitted.Any(other => peer.Find(other.Member).HasOtherDirectoryThan(other.Directory));
    }

    /// <summary>
    /// True if the member once had an etcd data directory, but now runs on a directory that began empty. This check is
    /// needed because etcd's directories have no IDs to compare.
    /// </summary>
    private static bool LacksEtcdData(Acquaintance? known, Introduction member) =>
        known is { HasEtcdDirectory: true } && member.IsFounded;
}
