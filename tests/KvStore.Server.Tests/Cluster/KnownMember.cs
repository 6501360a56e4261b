using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// A member is ready once it has met the leader. Its other peers may not know its directory yet, and its cluster may
/// have no history ID, without which a refusal proves nothing.
/// </summary>
internal static class KnownMember
{
    /// <summary>Waits until all peers have stored the member's directory ID, and its log has the history ID.</summary>
    public static async Task UntilKnownAsync(this ServerProcess member, int peers, Func<Task> putThroughMember)
    {
        await Until.TrueAsync(() => AdmittingPeers(member) == peers, details: () => member.Process.Errors);
        await member.UntilLoggedAsync("the cluster's history has an ID");
        // The ID may have come from a peer. The first write follows the ID's entry, and the second stores its commit.
        await putThroughMember();
        await putThroughMember();
    }

    private static int AdmittingPeers(ServerProcess member)
    {
        var rests = member.Process.Errors.Split("\"peer became active\",\"peer-id\":\"").Skip(1);
        return rests.DistinctBy(static rest => rest.Split('"', 2)[0]).Count();
    }
}
