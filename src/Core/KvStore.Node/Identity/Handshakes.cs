using System.Linq;
using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.Protocol.Starts;

namespace KvStore.Node;

/// <summary>
/// A member's side of the handshakes with its peers. It introduces the member, has each peer judged, and enters the
/// result in the <see cref="IdentityRecord"/>. One caller at a time.
/// </summary>
/// <remarks>
/// A full introduction carries all that its sender knows, so the knowledge also reaches members that were down or
/// joined later.
/// </remarks>
public sealed class Handshakes(IdentityRecord record)
{
    /// <summary>The peers admitted since this process started, with their applied index.</summary>
    private readonly Dictionary<MemberId, LogIndex> _heard = [];

    private readonly HashSet<MemberId> _diverged = [];

    public IdentityRecord Record => record;

    public PeerAnswers Answers { get; } = new();

    /// <summary>
    /// Set once this member's data has turned out to be wrong. The caller must halt the node, store
    /// the record, and only then end the process.
    /// </summary>
    public Fence? Fence => Own.Fence is { Kind: not FenceKind.Removed } fence ? fence : null;

    /// <summary>True if clients have written to this member's store. The caller keeps this current.</summary>
    public bool HasKeys { get; set; }

    private Introduction Own => record.Content;

    private OpenedData Opened => record.Opened;

    private ulong History => record.History;

    /// <summary>This member's answer to a starting process that surveys its peers.</summary>
    public MemberReport Report(NodeStatus status)
    {
        // Never having had a leader is not enough: that also holds for a joining member, whose log is empty, and for a
        // restored member, which has data.
        var hasOnlyFounded =
            !Opened.HasHadLeader
            && Opened.RestoredAt == Revision.Zero
            && Opened.LogEnd > LogIndex.Zero
            && status.LastIndex <= Opened.LogEnd;
        var met = Own.Others.Where(static other =>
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
    /// An introduction with only this member's IDs, for peer calls, which are frequent. It changes only with
    /// <see cref="History"/>.
    /// </summary>
    public Introduction IntroduceBriefly() =>
        new()
        {
            Member = Own.Member,
            Directory = Own.Directory,
            History = Own.History,
            RestoredAt = Own.RestoredAt,
            IsFounded = Own.IsFounded,
        };

    public Introduction Introduce(NodeStatus status)
    {
        Update(status);
        var introduction = IntroduceBriefly();
        introduction.Run = record.Run;
        introduction.Applied = status.AppliedIndex.Value;
        introduction.LogEnd = record.LogEnd(status);
        introduction.HasLeader = status.HasLeader;
        introduction.Address = status.Find(status.Self) is { } self ? AskedPeer.AddressOf(self) : "";
        introduction.Lineage.Add(Own.Lineage.Clone());
        introduction.Others.Add(Own.Others.Clone().Where(known => !status.HasRemoved(known.Member)));
        foreach (var member in status.Members)
        {
            if (member.Id != Opened.Self && introduction.Others.Count < 2 * IdentityRecord.OthersMax)
                introduction.FindOrAdd(member.Id.Value).IsListed = true;
        }

        return introduction;
    }

    /// <summary>Takes the history ID and the committed term from the log. Fences a member in quarantine.</summary>
    public void Update(NodeStatus status)
    {
        record.Update(status);
        if (status.Quarantine is { } why)
            record.Raise(FenceRulesAt(status).OfQuarantine(why));
    }

    /// <summary>
    /// True if this process has found that member's log diverged from its own. Such a member usually fences itself and
    /// exits, so it is remembered until it is admitted again.
    /// </summary>
    public bool HasDivergedFrom(MemberId peer) => _diverged.Contains(peer);

    public PeerJudge JudgeAt(NodeStatus status) => new(record, status, HasKeys) { Admitted = _heard.Keys };

    /// <summary>
    /// Judges a peer that connects and claims to be <paramref name="from"/>, and learns from it if it is admitted.
    /// </summary>
    public PeerVerdict Meet(MemberId from, Introduction peer, NodeStatus status)
    {
        var verdict = JudgeAndFence(from, peer, status);
        Answers.OnVerdict(from, verdict, status);
        if (verdict != PeerVerdict.Admitted || status.HasRemoved(from.Value))
            return verdict;
        if (_heard.Count < IdentityRecord.OthersMax || status.Lists(from.Value))
            _heard[from] = new LogIndex(peer.Applied);
        var history = History;
        record.Learn(peer, status);
        Check.That(history == 0 || History == history, "a member stays in its history");
        Check.That(
            History == 0 || peer.History == 0 || peer.History == History,
            "a member learns only from its own history"
        );
        Check.That(
            record.NeededFor(from) <= record.LastUrgentChange && record.LastUrgentChange <= record.Changes,
            "a peer waits only for a change that will be stored"
        );
        return verdict;
    }

    /// <summary>
    /// Judges a peer, and fences this member if it is the one at fault. Call this also with the introduction with which
    /// a peer has refused this member's directory. That peer may stop before it dials this member, or be unable to.
    /// </summary>
    public PeerVerdict JudgeAndFence(MemberId from, Introduction peer, NodeStatus status)
    {
        Update(status);
        var judge = JudgeAt(status);
        var verdict = judge.Judge(from, peer);
        if (verdict == PeerVerdict.Diverged && status.Lists(from.Value))
            _diverged.Add(from);
        if (verdict == PeerVerdict.Admitted)
            _diverged.Remove(from);
        if (FenceRulesAt(status).OfVerdict(verdict, peer, judge) is { } fence)
            record.Raise(fence);
        return verdict;
    }

    /// <summary>
    /// Keeps later processes from starting, if the member's own cluster has removed it. This process is not halted,
    /// because it may still owe answers. The caller stores the record if the result is true.
    /// </summary>
    public bool TryFenceAsRemoved(NodeStatus status)
    {
        if (!Answers.IsRemoved(status))
            return false;
        record.Raise(FenceRules.NewRemoval());
        return true;
    }

    /// <summary>True if this member leads a cluster that has no history ID yet, and may propose one.</summary>
    /// <remarks>
    /// A store of 0.1.1 or 0.2.782 may have applied the entry with the ID, without keeping the ID. Its member must not
    /// propose a second ID. So unless this member has seen every entry since the founding, it waits until all other
    /// members have applied as far as its own log reached at startup. It proposes an ID only if it has learned none by
    /// then.
    /// </remarks>
    public bool MayProposeHistory(NodeStatus status)
    {
        if (History != 0 || status.History != 0 || !status.IsLeader)
            return false;
        var others = status.Members.Select(static member => member.Id).Except([Opened.Self]).ToList();
        var allAgree = others.TrueForAll(other =>
            _heard.TryGetValue(other, out var applied) && applied >= Opened.LogEnd
        );

        // This process has seen every entry only if the member is a founder and had no leader before this start. A
        // founder is recognized by the entries in its initial log; a joining member's log is empty.
        var hasSeenAll = !Opened.HasHadLeader && Opened.LogEnd > LogIndex.Zero;
        return hasSeenAll || allAgree;
    }

    private RunningFenceRules FenceRulesAt(NodeStatus status) => new(record, status, hasAdmittedPeer: _heard.Count > 0);
}
