using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>A membership change that a client requests. It is answered when this member has applied it.</summary>
public sealed record MembershipRequest() : NodeRequest(NodeLane.Consensus)
{
    public required MembershipRequestKind Kind { get; init; }

    /// <summary>
    /// The member to change. <see cref="KvStore.Node.MemberIdentity"/> computes the id of a new member from its
    /// addresses and a random number.
    /// </summary>
    public required MemberId Member { get; init; }

    /// <summary>The peer URLs of an added or updated member.</summary>
    public IReadOnlyList<string> PeerUrls { get; init; } = [];

    /// <summary>
    /// The members that answered the leader's <see cref="RollCall"/> for this change. Null if the leader was not asked.
    /// </summary>
    public IReadOnlySet<MemberId>? Active { get; init; }

    /// <summary>
    /// For AddLearner and Adopt: the leader promotes the learner by itself once it has started and caught up.
    /// </summary>
    public bool AutoPromote { get; init; }

    /// <summary>For AddLearner and Adopt: the learner is a read replica.</summary>
    public bool IsReadReplica { get; init; }

    /// <summary>For AddLearner: --max-learners does not apply, because another learner is removed next.</summary>
    public bool IgnoresLearnerLimit { get; init; }

    /// <summary>
    /// For AddLearner and Adopt: the voter that the learner will replace. For Promote: the voter that the same joint
    /// change removes; the leader sets it from the learner's record.
    /// </summary>
    public MemberId Replaces { get; init; }
}

/// <summary>
/// The kind of a membership change. The numbers are the same as those stored in the log
/// (<c>kvstore.snapshot.MembershipStep.Kind</c>).
/// </summary>
public enum MembershipRequestKind
{
    AddVoter = 0,
    AddLearner = 1,
    Promote = 2,
    Remove = 3,
    Update = 4,

    /// <summary>
    /// Sets whether the leader promotes an existing learner automatically, and whether it is a read replica.
    /// </summary>
    Adopt = 5,
}
