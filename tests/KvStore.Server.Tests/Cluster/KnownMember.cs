using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Waits until a cluster can detect that a member's data directory was wiped or swapped. For that, all peers must know
/// the random ID of the directory, and the cluster's history must have its random ID. A ready member guarantees
/// neither, because it has only met the leader.
/// </summary>
internal static class KnownMember
{
    /// <summary>
    /// Waits until all peers have stored the random ID of the member's data directory, and the member's raft log has
    /// the entry that gives the cluster's history its random ID.
    /// </summary>
    public static async Task UntilKnownAsync(this ServerProcess member, int peers, Func<Task> putThroughMember)
    {
        await Until.TrueAsync(() => AdmittingPeers(member) == peers, details: () => member.Process.Errors);
        await member.UntilLoggedAsync("the cluster's history has an ID");
        // The member may know the ID of the cluster's history only from a peer. The first put ensures that its raft log
        // has the entry with that ID, and the second put persists a commit index that covers the entry.
        await putThroughMember();
        await putThroughMember();
    }

    private static int AdmittingPeers(ServerProcess member)
    {
        var rests = member.Process.Errors.Split("\"peer became active\",\"peer-id\":\"").Skip(1);
        return rests.DistinctBy(static rest => rest.Split('"', 2)[0]).Count();
    }
}
