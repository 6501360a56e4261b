namespace KvStore.Node;

/// <summary>What a member knows of its own store when a peer asks for it.</summary>
public sealed record OwnStoreFacts
{
    public required bool IsFenced { get; init; }

    /// <summary>True also if a read has failed, and the scrub has not got round since.</summary>
    public required bool IsDamaged { get; init; }

    /// <summary>True if an alarm, the leader or a majority's digest says that this member's data differs.</summary>
    public required bool IsSuspected { get; init; }

    public required bool IsVoter { get; init; }

    /// <summary>True if the last comparison with the peer that asks has shown the same data.</summary>
    public required bool HasAskerAgreed { get; init; }

    /// <summary>The last comparison with each other voter, and whether that voter has asked for a store.</summary>
    public required IReadOnlyList<(Agreement Agreement, bool HasAsked)> OtherVoters { get; init; }
}
