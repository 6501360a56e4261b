using System.Linq;
using KvStore.Primitives;
using KvStore.Protocol.Identities;

namespace KvStore.Node;

/// <summary>What the member found in its data directory at startup, before it took part in its cluster.</summary>
public sealed record OpenedData
{
    public required MemberId Self { get; init; }

    /// <summary>The index of the log's last entry.</summary>
    public LogIndex LogEnd { get; init; }

    /// <summary>True if this start created the log.</summary>
    public bool IsNew { get; init; }

    /// <summary>
    /// True if the log has an entry of an elected leader, and not only what founding or restoring wrote.
    /// </summary>
    public bool HasHadLeader { get; init; }

    /// <summary>
    /// True if this start begins a new cluster history with only this member, by founding or restoring.
    /// </summary>
    public bool BeginsAlone { get; init; }

    /// <summary>True if --force-new-cluster has just removed other members.</summary>
    public bool WasForced { get; init; }

    /// <summary>
    /// The number of members ever removed from the cluster, if --force-new-cluster is set and the store has no history
    /// ID (the random ID of a founded, restored or forced cluster). Otherwise 0.
    /// </summary>
    public uint RemovedIfForced { get; init; }

    /// <summary>
    /// The revision of the restored snapshot, if no leader has added an entry since the restore. Otherwise zero.
    /// </summary>
    public Revision RestoredAt { get; init; }

    /// <summary>The members of the restored cluster. Empty unless <see cref="RestoredAt"/> is set.</summary>
    public IReadOnlyList<MemberId> RestoredMembers { get; init; } = [];

    /// <summary>True if the member has founded a cluster in an empty directory, and has had no leader yet.</summary>
    public bool HasFounded { get; init; }

    /// <summary>
    /// If this start converted an etcd data directory: the members that also have data from etcd. Otherwise empty.
    /// </summary>
    public IReadOnlyList<MemberId> MembersOfEtcd { get; init; } = [];

    /// <summary>False if the identity file is missing, or left over from earlier data at this path.</summary>
    internal bool IsDescribedBy(Introduction? stored) =>
        stored?.Member == Self.Value
        && !IsNew
        && (RestoredAt == Revision.Zero || RestoredAt.Value == stored.RestoredAt);

    internal static OpenedData Of(MemberRestore restored, BootstrapPlan plan, NodeOptions options)
    {
        var raft = restored.Raft;
        var end = raft.Entries.Count > 0 ? raft.Entries[^1].Index : raft.Start.Index;
        var term = raft.Entries.Count > 0 ? raft.Entries[^1].Term : raft.Start.Term;
        var hasHadLeader = term > FoundingLog.Term;
        var cluster = restored.Applier.Cluster;
        // Only a restore writes the cluster's ID into a store.
        var isRestored = !hasHadLeader && cluster.Id != default;
        List<MemberId> members = isRestored ? [.. cluster.Members.Members.Select(static member => member.Id)] : [];
        return new OpenedData
        {
            Self = restored.Identity.Member,
            LogEnd = end,
            IsNew = restored.IsNew,
            // The process that wrote the founding entries may have died before it wrote the identity file.
            HasFounded = !hasHadLeader && !isRestored && raft.Entries is [{ Index.Value: 1 }, ..],
            HasHadLeader = hasHadLeader,
            BeginsAlone = members.Count == 1 || (restored.IsNew && plan is { IsFounder: true, Members.Count: 1 }),
            WasForced = restored.WasForced,
            RemovedIfForced =
                options.ForcesNewCluster && cluster.History == 0 ? (uint)cluster.Members.Removed.Count : 0,
            RestoredAt = isRestored ? restored.Store.Mvcc.Writer.Current : Revision.Zero,
            RestoredMembers = members,
        };
    }
}
