using KvStore.Node;

namespace KvStore.Server;

/// <summary>
/// Recognises the data directory of another member. Its process would run under that member's ID, where no peer looks for it, and so
/// never find a leader.
/// </summary>
internal static class ForeignDirectory
{
    /// <summary>
    /// Call this only when the member has found no leader. Until then its list of members may be outdated, and the name and address may
    /// have been given to it since.
    /// </summary>
    /// <exception cref="StartException">The name and a peer URL are those of another member.</exception>
    public static void Refuse(NodeStatus status, string name, IReadOnlyList<string> peerUrls)
    {
        var described = status.Members.FirstOrDefault(member => member.Name == name && member.PeerUrls.Intersect(peerUrls, StringComparer.Ordinal).Any());
        if (described is null || described.Id == status.Self)
            return;
        var owner = status.Members.FirstOrDefault(member => member.Id == status.Self)?.Name;
        throw new StartException(
            $"the data directory belongs to member {status.Self} ({owner}), but the flags describe member {described.Id} ({name}); "
            + "put its own directory back, or remove it from the cluster and add it again with an empty data directory");
    }
}
