using System.Linq;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// The rules for replacing a member that has lost its data by a successor with the same peer URLs. The member without
/// data and the leader both apply them. Pure.
/// </summary>
/// <remarks>
/// Two members cannot have the same URLs, so the leader adds the successor as a learner without URLs, removes the old
/// member, and then gives its URLs to the successor. The upper half of the successor's ID is a hash of those URLs. So
/// after a crash at any step, the member list still shows who may return, and in which role.
/// </remarks>
public static class Replacements
{
    private const ulong UpperHalf = 0xFFFF_FFFF_0000_0000;

    public static Member? OwnerOf(IReadOnlyList<string> urls, IEnumerable<Member> members) =>
        members.FirstOrDefault(member => member.PeerUrls.SequenceEqual(urls, StringComparer.Ordinal));

    /// <summary>The learner that waits for these URLs, or null.</summary>
    public static Member? SuccessorAt(IReadOnlyList<string> urls, IEnumerable<Member> members) =>
        members.FirstOrDefault(member => member.PeerUrls.Count == 0 && IsSuccessorId(member.Id, urls));

    public static bool IsSuccessorId(MemberId id, IReadOnlyList<string> urls) => (id.Value & UpperHalf) == HashOf(urls);

    /// <summary>
    /// A repeated call gets the same ID, and so cannot add a second successor. The ID changes with
    /// <paramref name="removedMembers"/>, because the ID of a successor that an operator has removed is used up.
    /// </summary>
    public static MemberId SuccessorId(Member old, int removedMembers)
    {
        var drawn = MemberIdentity.OfAdded(old.PeerUrls, unchecked(old.Id.Value + (ulong)removedMembers));
        return new MemberId(HashOf(old.PeerUrls) | (drawn.Value & ~UpperHalf));
    }

    /// <summary>Why the old member must not be removed now, or null.</summary>
    public static string? Obstacle(Member old, IReadOnlyCollection<Member> members, IReadOnlySet<MemberId> active)
    {
        if (active.Contains(old.Id))
            return WaitReasons.OldMemberAnswers(old);
        var replacing = members.FirstOrDefault(learner =>
            learner.IsLearner
            && members.Any(voter => voter.Id == learner.Replaces && (voter.Id == old.Id || learner.Id == old.Id))
        );
        if (replacing is not null)
            return WaitReasons.OtherChange(replacing);
        var down = members
            .Where(other => !other.IsLearner && other.Id != old.Id && !active.Contains(other.Id))
            .ToList();
        return down.Count > 0 ? WaitReasons.VotersAreDown(down) : null;
    }

    private static ulong HashOf(IReadOnlyList<string> urls) =>
        MemberIdentity.OfFounder(urls, token: " successor").Value & UpperHalf;
}
