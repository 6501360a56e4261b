using Google.Protobuf;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Snapshots;
using KvStore.StateMachine;
using KvStore.Wal;

namespace KvStore.Node;

/// <summary>
/// Starts a cluster of one remaining member after a quorum is lost for ever (--force-new-cluster). The member applies
/// all entries of its log and removes all other members from its cluster (C4).
/// </summary>
/// <remarks>
/// It also applies entries that it does not know to be committed. Some may have been acknowledged, and the clients of
/// the other entries never got a result (R16). etcd drops all of them, including writes acknowledged just before.
/// Uncommitted membership changes are skipped, because this member alone now decides about the members, and one of the
/// changes might remove it. If this member was the only voter, all its entries are committed.
/// </remarks>
internal static class ForcedCluster
{
    /// <summary>
    /// Applies the rest of the log to the store and removes all other members. The result is durable when this returns.
    /// </summary>
    public static Former Begin(
        WalRecovery recovered,
        StartingApplier starting,
        IOrderedStore store,
        StoreCatalog catalog,
        NodeOptions options
    )
    {
        var applier = starting.Applier;
        var (hasSkipped, committed) = ApplyAll(recovered, starting, options);
        if (options.KeepsMembers)
            return new Former(applier.State, applier.Cluster.Members, HadOthers: false);
        var change = Change(recovered.Identity.Member, applier.Cluster.Members);
        var isChanged = change.Steps.Count > 0 || applier.Cluster.Members.IsJoint;
        var former = new Former(applier.State, applier.Cluster.Members, isChanged);
        starting.OnForced(committed, removesMembers: isChanged);
        if (!isChanged && !hasSkipped)
            return former;
        // Give this entry a new term. The old log ends before this entry, and the new log starts after it. So a member
        // that joins later gets a snapshot of the store, and never one of the skipped membership changes.
        var ownTerm = Term.Max(recovered.HardState.Term, applier.State.Term);
        var entry = new LogEntry(
            Term.Max(ownTerm.Next, options.ForcedTermMin),
            applier.State.Index.Next,
            isChanged ? LogEntryKind.Membership : LogEntryKind.Empty,
            isChanged ? change.ToByteArray() : default
        );
        catalog.BeginLog(entry.Index, entry.Term);
        var reply = starting.Apply(entry);
        Check.That(reply.Error is null, "all other members can be removed");
        starting.Commit();
        // Flush the store before the log starts after this entry (N-1).
        store.Flush();
        return former;
    }

    /// <returns>
    /// Whether the log has uncommitted membership changes, which are skipped, and the last entry that is known to be
    /// committed.
    /// </returns>
    private static (bool HasSkipped, LogIndex Committed) ApplyAll(
        WalRecovery recovered,
        StartingApplier starting,
        NodeOptions options
    )
    {
        var applier = starting.Applier;
        var hasSkipped = false;
        var committed = LogIndex.Max(recovered.HardState.Commit, applier.State.Index);
        foreach (var entry in recovered.Entries)
        {
            var isSkipped = entry.Kind == LogEntryKind.Membership && entry.Index > recovered.HardState.Commit;
            hasSkipped |= isSkipped;
            if (entry.Index <= applier.State.Index)
                continue;
            var votesAlone = VotesAlone(recovered.Identity.Member, applier.Cluster.Members);
            if (votesAlone)
                committed = LogIndex.Max(committed, entry.Index);
            isSkipped &= !votesAlone;
            starting.Apply(
                isSkipped
                    ? new LogEntry(entry.Term, entry.Index, LogEntryKind.Empty, default)
                    : MembershipCodec.OrNothing(entry)
            );
            if (applier.BatchBytes >= options.ApplyBatchBytesMax)
                starting.Commit();
        }

        if (applier.State != applier.Committed)
            starting.Commit();
        return (hasSkipped, committed);
    }

    private static bool VotesAlone(MemberId self, MemberTable members)
    {
        foreach (var member in members.Members)
        {
            if (member.IsLearner == (member.Id == self))
                return false;
        }

        return !members.IsJoint;
    }

    private static MembershipCommand Change(MemberId self, MemberTable members)
    {
        if (members.Find(self) is not { } own)
            throw new StorageException(
                StorageFailure.Corrupt,
                $"member {self} was removed from the cluster or never joined it, so its data cannot begin a new one; use another member's, or restore a backup"
            );
        var change = new MembershipCommand { Forced = true };
        if (own.IsLearner)
            change.Steps.Add(new MembershipStep { Kind = MembershipStep.Types.Kind.Promote, Member = own.ToRecord() });
        foreach (var member in members.Members)
        {
            if (member.Id != self)
                change.Steps.Add(
                    new MembershipStep { Kind = MembershipStep.Types.Kind.Remove, Member = member.ToRecord() }
                );
        }

        return change;
    }

    /// <summary>
    /// The old cluster at the end of the log: its last entry, and its members including this one. HadOthers is false if
    /// this member was already alone.
    /// </summary>
    public sealed record Former(AppliedState Last, MemberTable Members, bool HadOthers);
}
