using System.Linq;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.Protocol.Starts;

namespace KvStore.Node;

/// <summary>
/// Decides whether a peer really is the member that it claims to be, with the right data directory and cluster history
/// (C8, C11; ADR 0039). Cluster and member IDs cannot tell, because they are computed from flags. One caller at a time.
/// </summary>
/// <remarks>
/// A full introduction carries all that its sender knows, so the knowledge also reaches members that were down or
/// joined later. Knowledge only grows: a member's first known directory stays, and its applied index never falls. An
/// older release sends no introduction, so it can hardly be checked. Only a member's own history can remove it: a peer
/// that has gone on alone cannot know whether the members that it left still work.
/// </remarks>
public sealed class Acquaintances
{
    /// <summary>
    /// The most peers to remember: far more than a cluster has, yet few enough for an introduction to fit in a header.
    /// </summary>
    private const int OthersMax = 32;

    private readonly Introduction _own;
    private readonly Lineage _lineage;
    private readonly OpenedData _opened;
    private readonly ulong _run;
    private readonly bool _hasFenceFallen;

    /// <summary>
    /// The peers admitted since this process started, with their applied index; null for an older release.
    /// </summary>
    private readonly Dictionary<MemberId, LogIndex?> _heard = [];

    /// <summary>The peers whose last introduction showed another history.</summary>
    private readonly HashSet<MemberId> _foreign = [];

    /// <summary>How the process at each peer's address has last answered a connection of this member.</summary>
    private readonly Dictionary<MemberId, PeerRefusal> _answers = [];

    /// <summary>
    /// For each member, the value of <see cref="Changes"/> when this process learned its directory ID.
    /// </summary>
    private readonly Dictionary<ulong, long> _directoryChanges = [];

    private long _historyChange;
    private bool _isRemovalConfirmed;

    /// <summary>
    /// Starts from <paramref name="stored"/>: the content of the <see cref="IdentityFile"/>, or null.
    /// </summary>
    public Acquaintances(Introduction? stored, OpenedData opened, Prng prng)
    {
        _opened = opened;
        _run = NewId(prng);
        _own = opened.IsDescribedBy(stored) ? stored!.Clone() : Begin(opened, prng);
        // Clearing the fence here is safe: the member meets peers and stores this record only after FencedLog has
        // lifted the fence.
        _hasFenceFallen = _own.Fence is { Kind: FenceKind.WrongLog };
        _own.Fence = null;
        _lineage = new Lineage(_own.Lineage);
        // The file may be newer than the log, or left over from an earlier conversion of etcd's directory.
        _lineage.ForgetBeyond(opened.MembersOfEtcd.Count == 0 ? opened.LogEnd : LogIndex.Zero);
        // Clear IsFounded (the directory began empty) if the directory was converted from etcd, even if an older
        // identity file in it has the flag set.
        _own.IsFounded &= opened.MembersOfEtcd.Count == 0;
        foreach (var member in opened.MembersOfEtcd.Except([opened.Self]))
            FindOrAdd(_own, member.Value).HasEtcdDirectory = true;

        // An earlier start with --force-new-cluster may have removed the other members, and died before it wrote the
        // identity file.
        var wasForced = opened.WasForced || opened.RemovedIfForced > _own.RemovedWhenForced;
        if (wasForced)
            _own.RemovedWhenForced = opened.RemovedIfForced;
        if (wasForced || (opened.BeginsAlone && _own.History == 0))
            _own.History = NewId(prng);
    }

    /// <summary>
    /// The random ID of the cluster's history (its life since it was founded, restored or forced by
    /// --force-new-cluster); 0 until it is known.
    /// </summary>
    public ulong History => _own.History;

    /// <summary>
    /// Set once this member's data has turned out to be wrong. The caller must halt the node, store
    /// <see cref="ToStore"/>, and only then end the process.
    /// </summary>
    public Fence? Fence => _own.Fence is { Kind: not FenceKind.Removed } fence ? fence : null;

    /// <summary>True if clients have written to this member's store. The caller keeps this current.</summary>
    public bool HasKeys { get; set; }

    /// <summary>A version number that rises with each change of the data to be stored.</summary>
    public long Changes { get; private set; }

    /// <summary>
    /// The value of <see cref="Changes"/> when a history ID, a directory ID, a term or its leader was last learned, or
    /// a fence was raised. The caller stores such a change at once.
    /// </summary>
    public long LastUrgentChange { get; private set; }

    /// <summary>
    /// True if this member began its history alone, with data of an earlier cluster. Its list of removed members then
    /// also has the members of that cluster, which never removed them.
    /// </summary>
    private bool HasGoneOnAlone =>
        _opened.WasForced
        || _own.RemovedWhenForced > 0
        || (_own.RestoredAt != 0 && !_own.Others.Any(static other => other.IsRestoredToo));

    private bool MayBeInUse => _opened.HasHadLeader || HasKeys;

    /// <summary>A random ID, which is never 0.</summary>
    public static ulong NewId(Prng prng) => prng.Below(ulong.MaxValue) + 1;

    /// <summary>
    /// Returns the version (<see cref="Changes"/>) of the identity file that must be on disk before the peer's messages
    /// are accepted. That version contains the peer's directory ID and the cluster's history ID.
    /// </summary>
    public long NeededFor(MemberId peer) => Math.Max(_historyChange, _directoryChanges.GetValueOrDefault(peer.Value));

    /// <summary>This member's answer to a starting process that surveys its peers.</summary>
    public MemberReport Report(NodeStatus status)
    {
        // Never having had a leader is not enough: that also holds for a joining member, whose log is empty, and for a
        // restored member, which has data.
        var hasOnlyFounded =
            !_opened.HasHadLeader
            && _opened.RestoredAt == Revision.Zero
            && _opened.LogEnd > LogIndex.Zero
            && status.LastIndex <= _opened.LogEnd;
        var met = _own.Others.Where(static other =>
            other.Directory != 0 || other.IsRestoredToo || other.HasEtcdDirectory
        );
        return new MemberReport
        {
            Kind = hasOnlyFounded ? MemberReport.Types.Kind.Founded : MemberReport.Types.Kind.HasData,
            Cluster = status.Cluster.Value,
            Member = status.Self.Value,
            History = History,
            Applied = status.AppliedIndex.Value,
            Members = { status.Members.Select(static member => member.ToRecord()) },
            Met = { met.Select(static other => other.Member) },
            Removed = { status.RemovedMembers.Select(static member => member.Value) },
            Identity = Introduce(status),
            LastTerm = status.LastTerm.Value,
            LastIndex = status.LastIndex.Value,
        };
    }

    /// <summary>
    /// True if a peer's answer shows that it has nothing against this member's log. Once the log has a history, an
    /// emptied peer cannot speak for its former directory, whose disk may only be unmounted.
    /// </summary>
    public bool AgreesWith(MemberReport report, NodeStatus status)
    {
        if (report.Identity is not { } peer)
            return report.Kind == MemberReport.Types.Kind.Empty && History == 0;
        var isComparable = History == 0 || (SharesHistory(peer) && !_lineage.IsForgottenBy(peer.Lineage));
        var verdict = Judge(new MemberId(peer.Member), peer, status);
        return isComparable && verdict is PeerVerdict.Admitted or PeerVerdict.DirectoryIsOld;
    }

    public Introduction ToStore() => _own.Clone();

    /// <summary>
    /// An introduction with only this member's IDs, for peer calls, which are frequent. It changes only with
    /// <see cref="History"/>.
    /// </summary>
    public Introduction IntroduceBriefly() =>
        new()
        {
            Member = _own.Member,
            Directory = _own.Directory,
            History = _own.History,
            RestoredAt = _own.RestoredAt,
            IsFounded = _own.IsFounded,
        };

    public Introduction Introduce(NodeStatus status)
    {
        Update(status);
        var introduction = IntroduceBriefly();
        introduction.Run = _run;
        introduction.Applied = status.AppliedIndex.Value;
        introduction.LogEnd = LogEnd(status);
        introduction.HasLeader = status.HasLeader;
        introduction.Address = status.Find(status.Self) is { } self ? AskedPeer.AddressOf(self) : "";
        introduction.Lineage.Add(_own.Lineage.Clone());
        introduction.Others.Add(_own.Others.Clone().Where(known => !IsRemoved(status, known.Member)));
        foreach (var member in status.Members)
        {
            if (member.Id != _opened.Self && introduction.Others.Count < 2 * OthersMax)
                FindOrAdd(introduction, member.Id.Value).IsListed = true;
        }

        return introduction;
    }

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
            PeerVerdict.Branched => PeerRefusal.WrongDirectory,
            _ => PeerRefusal.Other,
        };

    /// <summary>Takes the history ID and the committed term from the log. Fences a member in quarantine.</summary>
    public void Update(NodeStatus status)
    {
        LearnHistory(status.History);
        RecordTerm(status);
        if (status.Quarantine is { } why)
            Raise(NewLogFence(FenceReasons.LogDiffers(_opened.Self, why), peer: null, status));
    }

    /// <summary>
    /// Judges a peer that connects and claims to be <paramref name="from"/>, and learns from it if it is admitted. An
    /// older release sends no introduction, so <paramref name="peer"/> is null.
    /// </summary>
    public PeerVerdict Meet(MemberId from, Introduction? peer, NodeStatus status)
    {
        var verdict = JudgeAndFence(from, peer, status);
        if (verdict != PeerVerdict.OtherHistory)
            _foreign.Remove(from);
        else if (IsListed(status, from.Value))
            _foreign.Add(from);
        if (verdict != PeerVerdict.Admitted || IsRemoved(status, from.Value))
            return verdict;
        if (_heard.Count < OthersMax || IsListed(status, from.Value))
            _heard[from] = peer is null ? null : new LogIndex(peer.Applied);
        var history = History;
        if (peer is not null)
            Learn(peer, status);
        Check.That(history == 0 || History == history, "a member stays in its history");
        Check.That(
            History == 0 || peer is null or { History: 0 } || peer.History == History,
            "a member learns only from its own history"
        );
        Check.That(
            NeededFor(from) <= LastUrgentChange && LastUrgentChange <= Changes,
            "a peer waits only for a change that will be stored"
        );
        return verdict;
    }

    /// <summary>
    /// Decides whether to admit a peer, without storing anything from its introduction (the IDs and indexes that it
    /// sends when it connects). The introduction may be a brief one, with only IDs.
    /// </summary>
    /// <remarks>
    /// The first row that applies gives the verdict.
    /// <code>
    /// This member has gone on alone, and the peer is of the cluster that it left
    ///    1  the peer does not show this member's history ID       LeftBehind
    /// The peer sent no introduction (an older release)
    ///    2  it should have been restored with this member         OtherHistory
    ///    3  otherwise                                             Admitted
    /// The peer was removed from the cluster
    ///    4  it belongs to another history or restore              OtherHistory
    ///    5  otherwise (it is then told of its removal)            Admitted
    /// Any other peer
    ///    6  it knows this member with another directory           OwnDirectoryIsNew if ours is at fault,
    ///                                                             otherwise OtherHistory
    ///    7  it belongs to another history or restore              OtherHistory
    ///    8  its committed log contradicts ours                    Branched
    ///    9  it saw this member apply entries that our log lacks   OwnDirectoryIsOld
    ///   10  this member knows it with another directory           DirectoryIsNew
    ///   11  its introduction is brief, so it has no indexes       Admitted
    ///   12  its log lacks entries that it applied in another run  DirectoryIsOld
    ///   13  it is joining, and this member does not list it       NotYet
    ///   14  this member is joining, and the peer does not list it NotYet
    ///   15  only the peer has a history ID, and this member
    ///       lists itself but not the peer                         NotYet
    ///   16  otherwise                                             Admitted
    /// </code>
    /// </remarks>
    public PeerVerdict Judge(MemberId from, Introduction? peer, NodeStatus status)
    {
        var isRemoved = IsRemoved(status, from.Value);
        // The cluster that this member has left may have added the peer later, so the peer need not be among the
        // removed.
        var listsThisMember = peer is { History: not 0 } && Find(peer, _own.Member) is { IsListed: true };
        var isFormerPeer = isRemoved || (listsThisMember && status.RemovedMembers.Count > 0);
        if (isFormerPeer && peer?.History != History && HasGoneOnAlone)
            return PeerVerdict.LeftBehind;

        var known = Find(_own, from.Value);
        if (peer is null)
        {
            // A member that was restored with this one has run a release that sends introductions. So a peer that sends
            // none belongs to the cluster from before the restore.
            var shouldBeRestored = known is { IsRestoredToo: true, Directory: 0 };
            return shouldBeRestored ? PeerVerdict.OtherHistory : PeerVerdict.Admitted;
        }

        var ofUs = Find(peer, _own.Member);
        var historiesDiffer = History != 0 && peer.History != 0 && History != peer.History;
        var restoresDiffer = IsOfAnotherRestore(peer, known, ofUs);
        // A removed peer of another history is not admitted, because an admitted one is told of its removal. It would
        // stop, and tell the operator to delete its data.
        if (isRemoved)
            return historiesDiffer || restoresDiffer ? PeerVerdict.OtherHistory : PeerVerdict.Admitted;

        var ownDirectoryDiffers = IsAnother(ofUs, _own.Directory) || LacksEtcdData(ofUs, _own);
        if (ownDirectoryDiffers)
            return IsOwnDirectoryAtFault(peer) ? PeerVerdict.OwnDirectoryIsNew : PeerVerdict.OtherHistory;

        if (historiesDiffer || restoresDiffer || IsStrangerToRestore(peer, status))
            return PeerVerdict.OtherHistory;

        // An older copy that has committed entries of its own must not be taken for one that can be discarded.
        if (SharesHistory(peer) && _lineage.HasBranchedFrom(peer.Lineage))
            return PeerVerdict.Branched;

        if (AppliedKnownTo(peer) > LogEnd(status))
            return PeerVerdict.OwnDirectoryIsOld;

        var peerDirectoryDiffers = IsAnother(known, peer.Directory) || LacksEtcdData(known, peer);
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
        if (isPeerJoining && !IsListed(status, from.Value))
            return PeerVerdict.NotYet;

        // A joining member has no history ID to compare yet. A leftover member of an earlier cluster may answer it, but
        // does not list it as a member.
        var isJoining = _opened.IsNew && History == 0 && status.AppliedIndex == LogIndex.Zero;
        var isUnknownToPeer = peer.History != 0 && ofUs is not { IsListed: true };
        if (isJoining && isUnknownToPeer)
            return PeerVerdict.NotYet;

        // A cluster that was restored without this member may have added the peer, and nothing in the introduction
        // shows that. So a member that knows the member list takes its first history ID only from a listed peer.
        var knowsMembers = IsListed(status, _own.Member);
        var mayBeAddedElsewhere = History == 0 && peer.History != 0 && knowsMembers && !IsListed(status, from.Value);
        return mayBeAddedElsewhere ? PeerVerdict.NotYet : PeerVerdict.Admitted;
    }

    /// <summary>Records how the process at the peer's address has answered a connection of this member.</summary>
    public void OnAnswer(MemberId peer, PeerRefusal refusal)
    {
        _answers[peer] = refusal;
        _isRemovalConfirmed |= refusal == PeerRefusal.Removed;
    }

    /// <summary>
    /// Judges a peer, and fences this member if it is the one at fault. Call this also with the introduction with which
    /// a peer has refused this member's directory. That peer may stop before it dials this member, or be unable to.
    /// </summary>
    public PeerVerdict JudgeAndFence(MemberId from, Introduction? peer, NodeStatus status)
    {
        Update(status);
        var verdict = Judge(from, peer, status);
        if (verdict == PeerVerdict.OwnDirectoryIsOld && YieldsAsCopy(peer!, status))
            Raise(NewLogFence(FenceReasons.OlderCopy(_opened.Self, status.NameOf(from)), peer, status));
        if (verdict == PeerVerdict.Branched && YieldsAsBranch(peer!, status))
            Raise(NewLogFence(FenceReasons.LogDiffers(_opened.Self, FenceReasons.Branched), peer, status));
        if (verdict == PeerVerdict.OwnDirectoryIsNew)
        {
            var fence = NewLogFence(FenceReasons.OtherDirectory(_opened.Self), peer, status);
            fence.Kind = MayBeInUse ? fence.Kind : FenceKind.BegunAgain;
            fence.LogEnd = 0;
            Raise(fence);
        }

        return verdict;
    }

    /// <summary>What the log and the peers say about this member's removal. A removed member must stop.</summary>
    /// <remarks>
    /// A peer of an older release also answers "removed" if it has gone on alone. That answer counts only if so many
    /// voters give it that the rest have no majority, so that stopping never ends a cluster that could work.
    /// </remarks>
    public Removal RemovalOf(NodeStatus status)
    {
        if (status.IsRemoved || _isRemovalConfirmed)
            return Removal.Confirmed;
        // While a starting member applies its log, its member list may lack voters that were added later.
        if (status.HasLeader || status.AppliedIndex < status.CommitIndex)
            return Removal.None;
        return BlocksMajority(status, voter => _answers.GetValueOrDefault(voter) == PeerRefusal.RemovedOrLeftBehind)
            ? Removal.Reported
            : Removal.None;
    }

    /// <summary>
    /// Keeps later processes from starting, if the member's own cluster has removed it. This process is not halted,
    /// because it may still owe answers. The caller stores <see cref="ToStore"/> if the result is true.
    /// </summary>
    public bool TryFenceAsRemoved(NodeStatus status)
    {
        if (RemovalOf(status) != Removal.Confirmed)
            return false;
        Raise(FenceRules.NewRemoval());
        return true;
    }

    /// <summary>
    /// True if this member has no leader and cannot get one, because too many voters have another cluster ID or history
    /// ID, or refuse its data.
    /// </summary>
    public bool IsOutvoted(NodeStatus status) =>
        !status.HasLeader && BlocksMajority(status, voter => _foreign.Contains(voter) || RefusesData(voter));

    /// <summary>
    /// True if a member has gone on alone, and this one has had no leader since its start or for longer than
    /// <paramref name="patience"/>. It may be a straggler of a lost cluster, so it must not serve its keys. It keeps
    /// running, because its cluster may only be restarting.
    /// </summary>
    public bool IsLeftBehind(NodeStatus status, Instant now, TimeSpan patience)
    {
        var mayBeElecting = status.LeaderLostAt is { } lost && now - lost <= patience;
        if (status.HasLeader || mayBeElecting)
            return false;
        return status.Members.Any(member =>
            _answers.GetValueOrDefault(member.Id) is PeerRefusal.LeftBehind or PeerRefusal.RemovedOrLeftBehind
        );
    }

    /// <summary>True if this member leads a cluster that has no history ID yet, and may propose one.</summary>
    /// <remarks>
    /// An older release applies the entry with the ID but forgets the ID. After an upgrade, such a member must not
    /// propose a second ID. So unless this member has seen every entry since the founding, it waits until all other
    /// members have applied as far as its own log reached at startup. It proposes an ID only if it has learned none by
    /// then.
    /// </remarks>
    public bool MayProposeHistory(NodeStatus status)
    {
        if (History != 0 || status.History != 0 || !status.IsLeader)
            return false;
        var others = status.Members.Select(static member => member.Id).Except([_opened.Self]).ToList();
        var anyIsOlder = others.Exists(other => _heard.TryGetValue(other, out var applied) && applied is null);
        var allAgree = others.TrueForAll(other => _heard.GetValueOrDefault(other) >= _opened.LogEnd);

        // This process has seen every entry only if the member is a founder and had no leader before this start. A
        // founder is recognized by the entries in its initial log; a joining member's log is empty.
        var hasSeenAll = !_opened.HasHadLeader && _opened.LogEnd > LogIndex.Zero;
        return !anyIsOlder && (hasSeenAll || allAgree);
    }

    private static Introduction Begin(OpenedData opened, Prng prng)
    {
        var own = new Introduction
        {
            Member = opened.Self.Value,
            Directory = NewId(prng),
            RestoredAt = opened.RestoredAt.Value,
            IsFounded = opened.HasFounded,
        };
        foreach (var member in opened.RestoredMembers.Except([opened.Self]))
            FindOrAdd(own, member.Value).IsRestoredToo = true;
        return own;
    }

    private void RecordTerm(NodeStatus status)
    {
        var (first, term) = status.CommitTerm;
        if (term <= FoundingLog.Term)
            return;
        var committed = new CommittedTerm
        {
            Term = term.Value,
            First = first.Value,
            Last = status.CommitIndex.Value,
            LeaderRun = status.IsLeader && status.Term == term ? _run : 0,
        };
        // A member without peers need not store a new term at once. Its terms are stored when it meets its first peer.
        if (_lineage.Record(committed) && _own.Others.Count > 0)
            CountUrgentChange();
    }

    /// <summary>
    /// Whether this member fences itself when a peer knows it to be an older copy. A listed peer is always obeyed, and
    /// so is a peer with a leader whose cluster has outgrown this copy. Any other peer is ignored if this member has a
    /// leader, or if the voters have just lifted its fence.
    /// </summary>
    private bool YieldsAsCopy(Introduction peer, NodeStatus status) =>
        IsListed(status, peer.Member)
        || (peer.HasLeader && IsOutgrown(peer, status))
        || !(status.HasLeader || _hasFenceFallen);

    /// <summary>
    /// Whether this member fences itself when its log has branched from a peer's. It yields to a peer whose leader
    /// could overwrite its log. It also yields to a peer that knows it to be an older copy, if that peer is a voter, or
    /// has a leader and a cluster that has outgrown this copy.
    /// </summary>
    private bool YieldsAsBranch(Introduction peer, NodeStatus status)
    {
        var isOlderCopy = AppliedKnownTo(peer) > LogEnd(status);
        var isOvertaken = !status.HasLeader && peer.HasLeader && peer.Applied > status.CommitIndex.Value;
        var mayObject = IsVoter(status, peer.Member) || (peer.HasLeader && IsOutgrown(peer, status));
        return isOvertaken || (isOlderCopy && mayObject);
    }

    /// <summary>True if most of the members that the peer lists are no voters in this member's log.</summary>
    private bool IsOutgrown(Introduction peer, NodeStatus status)
    {
        var others = peer.Others.Where(static other => other.IsListed).Select(static other => other.Member);
        var members = others.Append(peer.Member).ToList();
        var unknown = members.Count(member => !IsVoter(status, member));
        return SharesHistory(peer) && unknown > members.Count / 2;
    }

    private static int Voters(NodeStatus status) => status.Members.Count(static member => !member.IsLearner);

    private Fence NewLogFence(string reason, Introduction? peer, NodeStatus status)
    {
        var isOutgrown = peer is not null && IsOutgrown(peer, status);
        var fence = new Fence { Kind = isOutgrown ? FenceKind.Outgrown : FenceKind.WrongLog, Reason = reason };
        fence.Applied = peer is null ? 0 : AppliedKnownTo(peer);
        if (peer is { Address: not "" })
            fence.Witnesses.Add(peer.Address);
        // A longer log at a later start lifts the fence, because the right log must have come back. That is proof only
        // if this log cannot grow any more, by entries that still wait in a lane.
        var mayGrow = _heard.Count > 0 || Voters(status) < 2;
        if (!mayGrow)
            fence.LogEnd = Math.Max(fence.Applied, status.LastIndex.Next.Value);
        return fence;
    }

    private ulong AppliedKnownTo(Introduction peer) => Find(peer, _own.Member)?.Applied ?? 0;

    private void Raise(Fence fence)
    {
        if (_own.Fence is not null)
            return;
        _own.Fence = fence;
        CountUrgentChange();
    }

    /// <summary>
    /// Decides which side is wrong when the peer remembers another data directory ID for this member. True if this
    /// member is wrong and must stop. A leftover peer of an old cluster must not be able to stop a member that was
    /// restored on purpose, or a cluster that has started again.
    /// </summary>
    private bool IsOwnDirectoryAtFault(Introduction peer)
    {
        if (SharesHistory(peer))
            return true;
        if (_own.RestoredAt != 0)
            return false;
        var isAlone = History != 0 && _own.Others.Count == 0;
        // The peer may belong to an unrelated cluster. So data that clients may have used is fenced in only one case:
        // this member was emptied and has founded a cluster alone, while the peer's cluster has a leader.
        return MayBeInUse ? isAlone && peer.HasLeader : isAlone || History == 0;
    }

    /// <summary>OtherCluster counts too, because a restore with a new token gives the cluster another ID.</summary>
    private bool RefusesData(MemberId peer) =>
        _answers.GetValueOrDefault(peer)
            is PeerRefusal.OtherCluster
                or PeerRefusal.OtherHistory
                or PeerRefusal.WrongDirectory
                or PeerRefusal.LeftBehind
                or PeerRefusal.RemovedOrLeftBehind;

    /// <summary>True if some voters are against this member, and the other voters are no majority.</summary>
    private static bool BlocksMajority(NodeStatus status, Func<MemberId, bool> isAgainst)
    {
        var voters = Voters(status);
        var against = status.Members.Count(member => !member.IsLearner && isAgainst(member.Id));
        return against > 0 && voters - against <= voters / 2;
    }

    private bool IsOfAnotherRestore(Introduction peer, Acquaintance? known, Acquaintance? ofUs)
    {
        var shouldBeAlike = known is { IsRestoredToo: true } || ofUs is { IsRestoredToo: true };
        return (shouldBeAlike && peer.RestoredAt != _own.RestoredAt)
            || (peer.RestoredAt != 0 && IsAnother(known, peer.Directory));
    }

    /// <summary>
    /// True if this member was restored from a snapshot, and the peer is neither in the current member list nor known
    /// to share this member's history ID. Raft would follow such a peer as leader, although it may belong to the
    /// cluster from before the restore.
    /// </summary>
    private bool IsStrangerToRestore(Introduction peer, NodeStatus status) =>
        _own.RestoredAt != 0 && !IsListed(status, peer.Member) && !SharesHistory(peer);

    private bool SharesHistory(Introduction peer) => History != 0 && History == peer.History;

    private void Learn(Introduction peer, NodeStatus status)
    {
        if (History == 0 && peer.History != 0 && Find(peer, _own.Member) is { IsListed: true })
        {
            LearnHistory(peer.History);
            if (!_opened.HasHadLeader && status.AppliedIndex <= _opened.LogEnd)
                ForgetConflictsWith(peer);
        }

        var ofPeer = new Acquaintance
        {
            Member = peer.Member,
            Directory = peer.Directory,
            Applied = peer.Applied,
            Run = peer.Run,
        };
        Learn(ofPeer, status);
        foreach (var other in peer.Others)
            Learn(other, status);
        if (SharesHistory(peer) && _lineage.Learn(peer.Lineage))
            CountUrgentChange();
    }

    /// <summary>
    /// Forgets directory IDs that the peer contradicts. Before this member took part in the cluster, it may have
    /// learned the ID of an emptied directory; the peer knows the original one.
    /// </summary>
    private void ForgetConflictsWith(Introduction peer)
    {
        foreach (var known in _own.Others.Where(other => IsAnother(Find(peer, other.Member), other.Directory)))
        {
            known.Directory = 0;
            known.Applied = 0;
            known.Run = 0;
        }
    }

    private void LearnHistory(ulong history)
    {
        if (History != 0 || history == 0)
            return;
        _own.History = history;
        CountUrgentChange();
        _historyChange = Changes;
    }

    private void CountUrgentChange()
    {
        Changes++;
        LastUrgentChange = Changes;
    }

    private void Learn(Acquaintance news, NodeStatus status)
    {
        if (news.Directory == 0 || news.Member == _own.Member || !HasRoomFor(news.Member, status))
            return;
        var known = FindOrAdd(_own, news.Member);
        if (known.Directory == 0)
        {
            known.Directory = news.Directory;
            CountUrgentChange();
            _directoryChanges[news.Member] = Changes;
        }

        if (known.Directory != news.Directory || news.Applied <= known.Applied)
            return;
        known.Applied = news.Applied;
        known.Run = news.Run;
        Changes++;
    }

    /// <summary>
    /// True if the member is known or can be added. A full table first evicts its oldest entry that is not a current
    /// member. If the newcomer is not a current member either, only a removed member is evicted.
    /// </summary>
    private bool HasRoomFor(ulong member, NodeStatus status)
    {
        if (_own.Others.Count < OthersMax || Find(_own, member) is not null)
            return true;
        var evicted = _own.Others.FirstOrDefault(known =>
            IsRemoved(status, known.Member) || (IsListed(status, member) && !IsListed(status, known.Member))
        );
        if (evicted is null)
            return false;
        _directoryChanges.Remove(evicted.Member);
        return _own.Others.Remove(evicted);
    }

    private ulong LogEnd(NodeStatus status) => LogIndex.Max(_opened.LogEnd, status.AppliedIndex).Value;

    private static bool IsAnother(Acquaintance? known, ulong directory) =>
        known is { Directory: not 0 } && known.Directory != directory;

    /// <summary>
    /// True if the member once had an etcd data directory, but now runs on a directory that began empty. This check is
    /// needed because etcd's directories have no IDs to compare.
    /// </summary>
    private static bool LacksEtcdData(Acquaintance? known, Introduction member) =>
        known is { HasEtcdDirectory: true } && member.IsFounded;

    private static Acquaintance FindOrAdd(Introduction introduction, ulong member)
    {
        if (Find(introduction, member) is { } found)
            return found;
        introduction.Others.Add(new Acquaintance { Member = member });
        return introduction.Others[^1];
    }

    private static Acquaintance? Find(Introduction introduction, ulong member) =>
        introduction.Others.FirstOrDefault(other => other.Member == member);

    private static bool IsListed(NodeStatus status, ulong member) => status.Find(new MemberId(member)) is not null;

    private static bool IsVoter(NodeStatus status, ulong member) =>
        status.Find(new MemberId(member)) is { IsLearner: false };

    private static bool IsRemoved(NodeStatus status, ulong member) =>
        status.RemovedMembers.Contains(new MemberId(member));
}

public enum PeerVerdict
{
    Admitted = 0,

    /// <summary>
    /// One of the two members has no history ID yet, as when it joins, and one does not list the other yet. The peer
    /// may try to connect again.
    /// </summary>
    NotYet,

    /// <summary>
    /// This member or the peer was restored, founded again, or forced into a new cluster. Neither can tell whose data
    /// the operator wants.
    /// </summary>
    OtherHistory,

    /// <summary>
    /// This member has left the peer's cluster and gone on alone, by `member recover` or --force-new-cluster.
    /// </summary>
    LeftBehind,

    /// <summary>The peer ran with another data directory before.</summary>
    DirectoryIsNew,

    /// <summary>The peer's log lacks entries that it had applied before.</summary>
    DirectoryIsOld,

    /// <summary>The peer knows this member with another data directory. This member must stop.</summary>
    OwnDirectoryIsNew,

    /// <summary>
    /// The peer knows that this member had applied entries that its log lacks. This member must stop.
    /// </summary>
    OwnDirectoryIsOld,

    /// <summary>Each of the two members has committed entries that the other lacks (<see cref="Lineage"/>).</summary>
    Branched,

    /// <summary>This member is fenced, and admits no peer.</summary>
    Fenced,
}

public enum Removal
{
    None = 0,

    /// <summary>
    /// Peers of an older release say that this member was removed. They may instead have gone on alone, so this member
    /// may have writes that they lack.
    /// </summary>
    Reported,

    /// <summary>This member's own cluster has removed it.</summary>
    Confirmed,
}
