using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>All that a member without data knows when it decides how to start.</summary>
public sealed record StartFacts
{
    public required InitialState State { get; init; }

    /// <summary>The path, for messages.</summary>
    public required string DataDirectory { get; init; }

    public required string Name { get; init; }

    /// <summary>This member's peer URLs, sorted.</summary>
    public required IReadOnlyList<string> PeerUrls { get; init; }

    /// <summary>The cluster of --initial-cluster. Null if that does not list this member, as Auto allows.</summary>
    public required BootstrapPlan? Founding { get; init; }

    public bool AllowsFounding { get; init; }

    /// <summary>
    /// The path of the file outside the data directory which says that this member has run in this cluster. Null if
    /// there is no such file.
    /// </summary>
    public string? FoundingRecord { get; init; }

    public TimeSpan ReplaceAfter { get; init; }

    /// <summary>The latest answer from each other address that this member knows.</summary>
    public required IReadOnlyList<AskedPeer> Peers { get; init; }

    /// <summary>True if some member has answered with data since this process started.</summary>
    public bool HasSeenData { get; init; }

    /// <summary>
    /// True if no peer has dialled this member for so long that every running peer would have tried by now.
    /// </summary>
    public bool IsQuiet { get; init; }

    /// <summary>How long a leader has been reporting that this member's old member is silent.</summary>
    public TimeSpan OldMemberSilentFor { get; init; }

    /// <summary>True if a joining member has waited long enough for its cluster.</summary>
    public bool IsOverdue { get; init; }

    /// <summary>The result of each <see cref="StartDecision.Resolve"/>: a name, or null.</summary>
    public Dictionary<MemberId, string?> Resolved { get; } = [];
}

/// <summary>The values of --initial-cluster-state.</summary>
public enum InitialState
{
    New,
    Existing,
    Auto,
}
