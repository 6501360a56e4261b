using System.Collections.Immutable;
using System.Linq;
using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>
/// The state beside the keys at an entry that asked for it. All members mark the same entry, so they can be compared
/// under load. Marks are only in memory. Immutable.
/// </summary>
public sealed record StateMark(
    ulong Id,
    Revision Revision,
    Revision Compacted,
    AuthTable Auth,
    AlarmTable Alarms,
    MemberTable Members,
    IReadOnlyList<(LeaseId Id, long TtlSeconds)> Leases
)
{
    /// <summary>Each member of a large cluster may ask at the same time.</summary>
    private const int KeptMax = 8;

    /// <summary>Only the leases are copied. The earlier marks together may take 8 MB for them.</summary>
    private const int EarlierLeasesMax = 500_000;

    /// <summary>The marks to keep: the last of the earlier ones, and then this one.</summary>
    internal ImmutableArray<StateMark> After(ImmutableArray<StateMark> earlier)
    {
        while (earlier.Length >= KeptMax || earlier.Sum(static mark => mark.Leases.Count) > EarlierLeasesMax)
            earlier = earlier.RemoveAt(0);
        return earlier.Add(this);
    }
}
