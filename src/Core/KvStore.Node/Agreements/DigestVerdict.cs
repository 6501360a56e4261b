using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>Whether two members' digests differ at the latest entry for which both have one (ADR 0078).</summary>
public readonly record struct DigestVerdict(LogIndex Index, bool Differs)
{
    /// <summary>
    /// True if the other member differs, and was seen to have the data of a majority of the voters (DAMAGE-8).
    /// </summary>
    public bool Outvotes { get; init; }

    public Agreement Agreement => Differs ? Agreement.Differs : Agreement.Agrees;

    /// <summary>Null if the digests have no entry in common.</summary>
    public static DigestVerdict? Of(IEnumerable<DigestPoint> one, IReadOnlyList<DigestPoint> other)
    {
        DigestVerdict? latest = null;
        foreach (var (index, checksum) in one)
        {
            foreach (var point in other)
            {
                if (point.Index == index && !(index < latest?.Index))
                    latest = new DigestVerdict(index, Differs: point.Checksum != checksum);
            }
        }

        return latest;
    }
}

/// <summary>The result of the last comparison of two members' data.</summary>
public enum Agreement
{
    /// <summary>They have not been compared. That is no agreement.</summary>
    Unknown = 0,
    Agrees,
    Differs,
}
