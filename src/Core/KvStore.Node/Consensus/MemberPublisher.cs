using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Publishes this member's name and client URLs through the log, and retries until the log contains them. The leader
/// also sets the cluster version if it has changed. If the member has no digest of what it applied, its attributes
/// restart the digest of all members. Owned by the Consensus lane.
/// </summary>
internal sealed class MemberPublisher(
    NodeOptions options,
    MemberId self,
    PublishedStore store,
    KnownDamage damage,
    LogIndex lastAtStart
)
{
    private readonly NodeOptions _options = options;
    private readonly MemberId _self = self;
    private Instant _attributesAgain;
    private Instant _versionAgain;

    /// <summary>
    /// True if the log contains this member's attributes and a cluster version. Clients can then read both.
    /// </summary>
    public bool IsDone { get; private set; }

    /// <summary>
    /// The next command to propose, or null. Attributes and cluster version have separate retry timers, so that neither
    /// waits for the other.
    /// </summary>
    public byte[]? Next(ClusterState cluster, RaftCore raft, Instant now)
    {
        if (cluster.Members.Find(_self) is not { } member)
            return null;
        var isAsConfigured = IsAsConfigured(member);
        // With a damaged store, each restart of the digest may fail again.
        var needsDigest = store.Applied.Digest.IsEmpty && damage.Cause is null;
        // Once done, stay done, even if a snapshot later leaves this member without a digest.
        IsDone = isAsConfigured && cluster.Version.Length > 0 && (!needsDigest || IsDone);
        if (raft.Leader.IsNone)
            return null;
        var wanted = cluster.DowngradeTarget.Length > 0 ? cluster.DowngradeTarget : _options.ServerVersion;
        if (raft.Role == RaftRole.Leader && cluster.Version != wanted && IsDue(ref _versionAgain, now))
            return VersionCommand(wanted).ToByteArray();
        var publishes = needsDigest ? MayRestartDigest(raft) : !isAsConfigured;
        return publishes && IsDue(ref _attributesAgain, now)
            ? AttributesCommand(restartsDigest: needsDigest).ToByteArray()
            : null;
    }

    /// <summary>
    /// Restarting the digest can hide a difference between members, so the member first replays its own log, which may
    /// bring its digest back. A member that takes no entries would never apply the restart, and would propose it
    /// forever.
    /// </summary>
    private bool MayRestartDigest(RaftCore raft) =>
        !raft.TakesNoEntries && (raft.AppliedIndex >= lastAtStart || raft.AppliedIndex == raft.LastIndex);

    private bool IsDue(ref Instant again, Instant now)
    {
        if (now < again)
            return false;
        again = now + _options.PublishRetryInterval;
        return true;
    }

    private bool IsAsConfigured(Member member)
    {
        if (member.Name != _options.Name || member.ClientUrls.Count != _options.ClientUrls.Count)
            return false;
        foreach (var url in _options.ClientUrls)
        {
            var isThere = false;
            foreach (var published in member.ClientUrls)
                isThere |= published == url;
            if (!isThere)
                return false;
        }

        return true;
    }

    private Command AttributesCommand(bool restartsDigest)
    {
        var attributes = new MemberAttributes
        {
            MemberId = _self.Value,
            Name = _options.Name,
            RestartsDigest = restartsDigest,
        };
        attributes.ClientUrls.Add(_options.ClientUrls);
        return new Command { MemberAttributes = attributes };
    }

    private static Command VersionCommand(string version) =>
        new() { ClusterVersion = new ClusterVersion { Version = version } };
}
