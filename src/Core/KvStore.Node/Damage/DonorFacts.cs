using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>What a member that needs a store knows of a peer.</summary>
public sealed record DonorFacts(MemberId Id)
{
    public required bool IsConnected { get; init; }

    /// <summary>True if the peer has said that it cannot run with its store either.</summary>
    public bool IsStoreless { get; init; }

    /// <summary>The last comparison of the peer's data with that of the member that asks.</summary>
    public required Agreement Agreement { get; init; }

    /// <summary>The peer's digest now. Empty if it has none, or does not answer.</summary>
    public required IReadOnlyList<DigestPoint> Digest { get; init; }

    /// <summary>
    /// Whether a comparison of the whole state has found the peer in a majority that the member that asks differs from.
    /// Null without such a comparison.
    /// </summary>
    public bool? IsInMajority { get; init; }

    public bool IsLearner { get; init; }

    /// <summary>False also if the member that asks is storeless, and so knows no leader.</summary>
    public bool IsLeader { get; init; }
}
