using System.Linq;
using KvStore.Primitives;
using KvStore.Protocol.Identities;

namespace KvStore.Node;

/// <summary>
/// What a member stores about its own directory, its history and its peers: the content of the
/// <see cref="IdentityFile"/> (ADR 0039). Knowledge only grows: a member's first known directory stays, and its applied
/// index never falls. This type never lifts a fence. One caller at a time.
/// </summary>
public sealed class IdentityRecord
{
    /// <summary>
    /// The most peers to remember: far more than a cluster has, yet few enough for an introduction to fit in a header.
    /// </summary>
    internal const int OthersMax = 32;

    private readonly Introduction _own;

    /// <summary>
    /// For each member, the value of <see cref="Changes"/> when this process learned its directory ID.
    /// </summary>
    private readonly Dictionary<ulong, long> _directoryChanges = [];

    private long _historyChange;

    /// <summary>
    /// Starts from <paramref name="stored"/>: the content of the <see cref="IdentityFile"/>, or null.
    /// </summary>
    public IdentityRecord(Introduction? stored, OpenedData opened, Prng prng)
    {
        Opened = opened;
        Run = NewId(prng);
        _own = opened.IsDescribedBy(stored) ? stored!.Clone() : Begin(opened, prng);
        Lineage = new Lineage(_own.Lineage);
        // The file may be newer than the log, or left over from an earlier conversion of etcd's directory.
        Lineage.ForgetBeyond(opened.MembersOfEtcd.Count == 0 ? opened.LogEnd : LogIndex.Zero);
        // Clear IsFounded (the directory began empty) if the directory was converted from etcd, even if an older
        // identity file in it has the flag set.
        _own.IsFounded &= opened.MembersOfEtcd.Count == 0;
        foreach (var member in opened.MembersOfEtcd.Except([opened.Self]))
            _own.FindOrAdd(member.Value).HasEtcdDirectory = true;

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

    /// <summary>A version number that rises with each change of the data to be stored.</summary>
    public long Changes { get; private set; }

    /// <summary>
    /// The value of <see cref="Changes"/> when a history ID, a directory ID, a term or its leader was last learned, or
    /// a fence was raised. The caller stores such a change at once.
    /// </summary>
    public long LastUrgentChange { get; private set; }

    internal OpenedData Opened { get; }

    internal Lineage Lineage { get; }

    /// <summary>The random ID of this process.</summary>
    internal ulong Run { get; }

    /// <summary>The record itself, for reading only.</summary>
    internal Introduction Content => _own;

    /// <summary>
    /// True if this member began its history alone, with data of an earlier cluster. Its list of removed members then
    /// also has the members of that cluster, which never removed them.
    /// </summary>
    internal bool HasGoneOnAlone =>
        Opened.WasForced
        || _own.RemovedWhenForced > 0
        || (_own.RestoredAt != 0 && !_own.Others.Any(static other => other.IsRestoredToo));

    /// <summary>
    /// True if etcdutl has restored this directory as a cluster of one, which has met no peer since. That tool leaves
    /// no mark. But neither a founding nor kvctl has made the directory, and yet it has held its cluster's first
    /// election.
    /// </summary>
    internal bool IsLoneRestoreByEtcdutl =>
        _own is { IsFounded: false, RestoredAt: 0, Others: [], Lineage: [{ LeaderRun: not 0 } first, ..] }
        && first.Term == FoundingLog.Term.Next.Value;

    /// <summary>A random ID, which is never 0.</summary>
    public static ulong NewId(Prng prng) => prng.Below(ulong.MaxValue) + 1;

    /// <summary>
    /// Returns the version (<see cref="Changes"/>) of the identity file that must be on disk before the peer's messages
    /// are accepted. That version contains the peer's directory ID and the cluster's history ID.
    /// </summary>
    public long NeededFor(MemberId peer) => Math.Max(_historyChange, _directoryChanges.GetValueOrDefault(peer.Value));

    public Introduction ToStore() => _own.Clone();

    internal bool SharesHistory(Introduction peer) => History != 0 && History == peer.History;

    /// <summary>An entry that this member's log will always reach.</summary>
    internal ulong LogEnd(NodeStatus status) => LogIndex.Max(Opened.LogEnd, status.AppliedIndex).Value;

    /// <summary>The first fence stays.</summary>
    internal void Raise(Fence fence)
    {
        Check.That(FenceReasons.NamesWayOut(fence), "FENCE-3: a refusal names a way out");
        if (_own.Fence is not null)
            return;
        _own.Fence = fence;
        CountUrgentChange();
    }

    /// <summary>Takes the history ID and the committed term from the log.</summary>
    internal void Update(NodeStatus status)
    {
        LearnHistory(status.History);
        RecordTerm(status);
    }

    /// <summary>Takes all that an admitted peer knows.</summary>
    internal void Learn(Introduction peer, NodeStatus status)
    {
        if (History == 0 && peer.History != 0 && peer.Find(_own.Member) is { IsListed: true })
        {
            LearnHistory(peer.History);
            if (!Opened.HasHadLeader && status.AppliedIndex <= Opened.LogEnd)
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
        if (SharesHistory(peer) && Lineage.Learn(peer.Lineage))
            CountUrgentChange();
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
            own.FindOrAdd(member.Value).IsRestoredToo = true;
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
            LeaderRun = status.IsLeader && status.Term == term ? Run : 0,
        };
        // A member without peers need not store a new term at once. Its terms are stored when it meets its first peer.
        if (Lineage.Record(committed) && _own.Others.Count > 0)
            CountUrgentChange();
    }

    /// <summary>
    /// Forgets directory IDs that the peer contradicts. Before this member took part in the cluster, it may have
    /// learned the ID of an emptied directory; the peer knows the original one.
    /// </summary>
    private void ForgetConflictsWith(Introduction peer)
    {
        var contradicted = _own.Others.Where(other => peer.Find(other.Member).HasOtherDirectoryThan(other.Directory));
        foreach (var known in contradicted)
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
        var known = _own.FindOrAdd(news.Member);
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
        if (_own.Others.Count < OthersMax || _own.Find(member) is not null)
            return true;
        var evicted = _own.Others.FirstOrDefault(known =>
            status.HasRemoved(known.Member) || (status.Lists(member) && !status.Lists(known.Member))
        );
        if (evicted is null)
            return false;
        _directoryChanges.Remove(evicted.Member);
        return _own.Others.Remove(evicted);
    }
}
