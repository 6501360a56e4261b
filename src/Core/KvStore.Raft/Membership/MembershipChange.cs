using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>
/// A change of the membership. The caller defines its encoding in the log entry. Raft has only one rule: an entry of
/// kind Membership with empty data means <see cref="LeaveJoint"/>.
/// </summary>
public sealed record MembershipChange
{
    public static readonly MembershipChange LeaveJoint = new() { Steps = [] };

    public required IReadOnlyList<SingleChange> Steps { get; init; }

    public MembershipTransition Transition { get; init; }

    public bool IsLeaveJoint => Steps.Count == 0;

    public static MembershipChange Of(SingleChangeKind kind, KvStore.Primitives.MemberId member) =>
        new() { Steps = [new SingleChange(kind, member)] };
}

public readonly record struct SingleChange(SingleChangeKind Kind, MemberId Member);

public enum SingleChangeKind : byte
{
    /// <summary>A new voter, or a learner that is promoted.</summary>
    AddVoter = 0,

    /// <summary>A new learner, or a voter that is demoted.</summary>
    AddLearner = 1,

    Remove = 2,

    /// <summary>Has no effect in raft; used when the addresses of a member change.</summary>
    Update = 3,
}

public enum MembershipTransition : byte
{
    /// <summary>
    /// No joint membership if at most one voter changes; otherwise like <see cref="JointAutoLeave"/>.
    /// </summary>
    Auto = 0,

    /// <summary>The change goes through a joint membership, which the leader ends automatically.</summary>
    JointAutoLeave = 1,

    /// <summary>The change goes through a joint membership, which lasts until a second proposal ends it.</summary>
    JointExplicitLeave = 2,
}
