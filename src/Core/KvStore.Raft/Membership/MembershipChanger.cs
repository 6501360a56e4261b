using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>
/// Computes the membership after a change. The function is pure, because every member applies the change by itself and
/// must get the same result. An invalid change has no effect on any member.
/// </summary>
internal static class MembershipChanger
{
    /// <summary>If the change is invalid, returns false with the unchanged membership and the reason.</summary>
    public static bool TryApply(Membership current, MembershipChange change, out Membership next, out string? why)
    {
        next = current;
        why = null;
        if (change.IsLeaveJoint != current.IsJoint)
        {
            why = current.IsJoint ? "the joint membership must be left first" : "the membership is not joint";
            return false;
        }
        if (change.IsLeaveJoint)
        {
            next = Leave(current);
            return true;
        }

        var voters = new SortedSet<MemberId>(current.Voters);
        var learners = new SortedSet<MemberId>(current.Learners);
        foreach (var step in change.Steps)
        {
            why = ApplyStep(step, voters, learners);
            if (why is not null)
                return false;
        }

        if (voters.Count == 0)
        {
            why = "no voter would be left";
            return false;
        }

        next = IsSimple(current, change.Transition, voters)
            ? new Membership { Voters = [.. voters], Learners = [.. learners] }
            : Enter(current, change.Transition, voters, learners);
        return true;
    }

    private static string? ApplyStep(SingleChange step, SortedSet<MemberId> voters, SortedSet<MemberId> learners)
    {
        if (step.Member.IsNone)
            return "a step has no member id";
        switch (step.Kind)
        {
            case SingleChangeKind.AddVoter:
                learners.Remove(step.Member);
                voters.Add(step.Member);
                return null;
            case SingleChangeKind.AddLearner:
                voters.Remove(step.Member);
                learners.Add(step.Member);
                return null;
            case SingleChangeKind.Remove:
                voters.Remove(step.Member);
                learners.Remove(step.Member);
                return null;
            case SingleChangeKind.Update:
                return null;
            default:
                return "a step has an unknown kind";
        }
    }

    // A majority of the old voters and a majority of the new voters overlap if at most one voter is added or removed
    // (thesis §4.1).
    private static bool IsSimple(Membership current, MembershipTransition transition, SortedSet<MemberId> voters)
    {
        if (transition != MembershipTransition.Auto)
            return false;
        var difference = new SortedSet<MemberId>(current.Voters);
        difference.SymmetricExceptWith(voters);
        return difference.Count <= 1;
    }

    private static Membership Enter(
        Membership current,
        MembershipTransition transition,
        SortedSet<MemberId> voters,
        SortedSet<MemberId> learners
    )
    {
        // A voter that becomes a learner keeps its vote among the outgoing voters until the joint membership ends.
        var learnersNext = new SortedSet<MemberId>(learners);
        learnersNext.IntersectWith(current.Voters);
        learners.ExceptWith(learnersNext);
        return new Membership
        {
            Voters = [.. voters],
            OutgoingVoters = current.Voters,
            Learners = [.. learners],
            LearnersNext = [.. learnersNext],
            AutoLeave = transition != MembershipTransition.JointExplicitLeave,
        };
    }

    private static Membership Leave(Membership current) =>
        new() { Voters = current.Voters, Learners = [.. current.Learners, .. current.LearnersNext] };
}
