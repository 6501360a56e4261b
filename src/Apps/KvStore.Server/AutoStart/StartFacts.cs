using KvStore.Node;

namespace KvStore.Server;

/// <summary>All that a member without data knows when it decides how to start.</summary>
internal sealed record StartFacts
{
    public required string Name { get; init; }

    /// <summary>Sorted.</summary>
    public required IReadOnlyList<string> PeerUrls { get; init; }

    /// <summary>The cluster of --initial-cluster. Null if that does not list this member.</summary>
    public required BootstrapPlan? Founding { get; init; }

    public required AutoStartSettings Settings { get; init; }

    /// <summary>The latest answer from each other address that this member knows.</summary>
    public required IReadOnlyList<AskedPeer> Peers { get; init; }

    /// <summary>True if some member has answered with data since this process started.</summary>
    public required bool HasSeenData { get; init; }

    /// <summary>True if no member has dialled this one for so long that any member that can would have.</summary>
    public required bool IsQuiet { get; init; }

    /// <summary>How long a leader has been reporting that this member's old member is silent.</summary>
    public required TimeSpan OldMemberSilentFor { get; init; }
}
