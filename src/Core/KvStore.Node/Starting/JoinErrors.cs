using System.Linq;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>Why --initial-cluster-state=existing fails. Scripts look for the start of each text.</summary>
internal static class JoinErrors
{
    /// <summary>A member that has lost its disk tries to join with its old flags, which may no longer fit.</summary>
    private const string IfItHasRun = $". If this member has run before, {Remedies.FindData}";

    public static string NoAnswer(IReadOnlyList<AskedPeer> peers) =>
        "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs "
        + string.Join(',', peers.Select(static peer => peer.Address))
        + string.Concat(AskedPeer.ErrorsOf(peers).Select(static error => $"; {error}"))
        + IfItHasRun;

    public static string CountDiffers(int members, int given) =>
        $"error validating peerURLs: member count is unequal: the cluster has {members} members, --initial-cluster lists {given}; run `kvctl member add` first and copy the settings it prints"
        + IfItHasRun;

    public static string Unmatched(Member member) =>
        $"error validating peerURLs: unmatched member while checking PeerURLs: {string.Join(',', member.PeerUrls)} is not in --initial-cluster"
        + IfItHasRun;

    public static string NotAdded(string name) =>
        $"error validating peerURLs: no member of the cluster has the URLs that --initial-cluster lists for {name}";
}
