using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>Why a directory is fenced, and the way out (FENCE-3). The manual quotes a part of each text.</summary>
internal static class FenceReasons
{
    public const string Removed = $"the member has been permanently removed from the cluster; {Remedies.AfterRemoval}";

    public static string Describe(Fence fence, string directory)
    {
        // Lifting the fence would not undo a removal.
        if (fence.Kind == FenceKind.Removed)
            return fence.Reason;
        return $"{fence.Reason}. The directory stays fenced while a member may object. If those members are gone for good, "
            + $"stop this one, and run \"kvctl member trust --data-dir {directory}\", which can lose acknowledged writes";
    }

    /// <summary>True if the fence of a running member names a way out other than `member trust`.</summary>
    public static bool NamesWayOut(Fence fence)
    {
        var wayOut = fence.Kind == FenceKind.Removed ? Remedies.AfterRemoval : "kvctl member recover";
        return fence.Reason.Contains(wayOut, StringComparison.Ordinal);
    }

    public static string DataIsGone(MemberId self, string directory) =>
        $"member {self} has already been bootstrapped: its data is gone from {directory}; {Remedies.FindData}";

    /// <summary>The cluster lists a founding member with its name before that member has ever run.</summary>
    public static string DataIsGoneOrNeverRan(MemberId self, string directory) =>
        $"{DataIsGone(self, directory)}. If this is an initial member that has never run, use --initial-cluster-state new";

    public static string FoundedBefore(MemberId self, string directory, string record) =>
        $"{DataIsGone(self, directory)}. To give up all data and bootstrap an empty cluster without users, "
        + $"delete {record}, and the file in that directory on each other member";

    public static string EtcdRuns(AskedPeer peer, string directory) =>
        $"etcd runs at {peer.Address}, and this member has no data in {directory}; KvStore cannot join etcd: "
        + "start it on the data directory of the etcd member that it replaces (is its disk mounted?)";

    public static string OtherCluster(AskedPeer peer, ClusterId own) =>
        $"cluster ID mismatch: {peer.Name} at {peer.Address} has the data of cluster {new ClusterId(peer.Report.Cluster)}, "
        + $"so this member does not found cluster {own} until that member is replaced; to join, add the member with \"kvctl member add\" and "
        + "start it with the settings that this prints; otherwise check its mount and --initial-cluster";

    public static string OtherDirectory(MemberId self) =>
        $"member {self} has already been bootstrapped with another data directory: "
        + $"put that one back (is its disk mounted?), or {Remedies.AfterRefusal}";

    public static string OlderCopy(MemberId self, string objector) =>
        $"the data directory of member {self} is an older copy that lacks acknowledged entries, as {objector} knows. Keep the "
        + "copy, which may have writes of its own, and put the newest one back or replace the member. "
        + ContinueWith(objector);

    public static string ContinueWith(string member) =>
        "Check that each member has its disk mounted. "
        + $"If the other members have no majority, first start those that are down. Only if that fails, stop all, and run \"kvctl member recover\" for {member}, "
        + "unless --dry-run shows newer data on another member";

    public static string Diverged(MemberId self) =>
        LogDiffers(self, "a majority has run on older copies of its data directories");

    public static string LogDiffers(MemberId self, string why) =>
        $"the log of member {self} does not match the cluster's ({why}). Keep its data directory, which may have writes "
        + "that no other member has. Check that each member has its disk mounted. "
        + "If the other members serve, replace that member. If they have no majority, first start those that are down. "
        + "Only if that fails, stop all, and run \"kvctl member recover\" for the member whose data you want (--dry-run shows what each has)";

    public static string Swapped(Member owner, MemberId described, string name) =>
        $"the data directory belongs to member {owner.Id} ({owner.Name}), but the flags describe member {described} ({name}); "
        + $"give each member its own directory; if that of {name} is lost, {Remedies.AfterRefusal}";

    public static string Cloned(Member owner, AskedPeer original) =>
        $"the data directory belongs to member {owner.Id} ({owner.Name}), which runs at {original.Address}; "
        + "start a new member without this copy. To move the member, run \"kvctl member update\", stop it, and copy its directory again";
}
