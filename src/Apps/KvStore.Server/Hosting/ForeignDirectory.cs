using KvStore.Node;

namespace KvStore.Server;

/// <summary>
/// Detects a start on another member's data directory. The process would have that member's ID at the wrong address,
/// and never find a leader.
/// </summary>
internal static class ForeignDirectory
{
    /// <summary>
    /// Throws if the member list assigns this process's name and peer URL to another member. Call this only after the
    /// member has failed to find a leader. Before that, its list may be outdated: the name and URL may since have been
    /// reassigned to this member.
    /// </summary>
    /// <exception cref="StartException">The name and a peer URL are those of another member.</exception>
    public static void Refuse(NodeStatus status, string name, IReadOnlyList<string> peerUrls)
    {
        var described = status.Members.FirstOrDefault(member =>
            member.Name == name && member.PeerUrls.Intersect(peerUrls, StringComparer.Ordinal).Any()
        );
        // A new member replays the log from the start. Until its own ID appears, the list may show the member that it
        // replaces.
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
