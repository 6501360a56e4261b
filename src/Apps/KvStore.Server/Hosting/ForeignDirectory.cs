using KvStore.Node;

namespace KvStore.Server;

/// <summary>
/// Recognises the data directory of another member. Its process would run under that member's ID, where no peer looks
/// for it, and so never find a leader.
/// </summary>
internal static class ForeignDirectory
{
    /// <summary>
    /// Call this only when the member has found no leader. Until then its list of members may be outdated, and the name
    /// and address may have been given to it since.
    /// </summary>
    /// <exception cref="StartException">The name and a peer URL are those of another member.</exception>
    public static void Refuse(NodeStatus status, string name, IReadOnlyList<string> peerUrls)
    {
        var described = status.Members.FirstOrDefault(member =>
            member.Name == name && member.PeerUrls.Intersect(peerUrls, StringComparer.Ordinal).Any()
        );
        // A member that has joined applies the log from its beginning. Until it finds itself there, it may find the
        // member that it replaces.
        var owner = status.Members.FirstOrDefault(member => member.Id == status.Self);
        if (described is null || owner is null || described.Id == status.Self)
            return;
        throw new StartException(
            $"the data directory belongs to member {status.Self} ({owner.Name}), but the flags describe member {described.Id} ({name}); "
                + "put its own directory back, or "
                + Remedies.Rejoin
        );
    }
}
