using System.Linq;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>A majority of the voters that have one and the same digest at an entry (DAMAGE-8). Pure.</summary>
/// <param name="Index">The entry.</param>
/// <param name="Voters">All voters that have that digest.</param>
/// <param name="HasOwnData">True if the member that compares has that digest, too.</param>
public sealed record DigestMajority(LogIndex Index, IReadOnlyList<MemberId> Voters, bool HasOwnData)
{
    /// <summary>
    /// The majority at the latest entry of <paramref name="own"/> that has one. Null if no entry has: voters that
    /// differ from this member, but also from each other, prove nothing against it.
    /// </summary>
    /// <param name="own">The digest of the member that compares.</param>
    /// <param name="voters">The digest of every voter, this member included. An unknown digest is empty.</param>
    public static DigestMajority? Of(
        IReadOnlyList<DigestPoint> own,
        IReadOnlyDictionary<MemberId, IReadOnlyList<DigestPoint>> voters
    )
    {
        var points = voters.SelectMany(static voter => voter.Value.Select(point => (Voter: voter.Key, Point: point)));
        var votersByPoint = points.ToLookup(static held => held.Point, static held => held.Voter);
        var majorities = votersByPoint.Where(holders => holders.Count() > voters.Count / 2);
        var latest = majorities
            .Where(holders => own.Any(point => point.Index == holders.Key.Index))
            .MaxBy(static holders => holders.Key.Index.Value);
        return latest is null ? null : new DigestMajority(latest.Key.Index, [.. latest], own.Contains(latest.Key));
    }
}
