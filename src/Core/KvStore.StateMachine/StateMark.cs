using System.Collections.Immutable;
using System.Linq;
using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>
/// The state other than the keys, captured at a log entry that asks for it. All members capture it at the same entry,
/// so they can be compared under load. Only in memory. Immutable.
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
    /// <summary>
    /// This many marks are kept, because each member of a large cluster may request a comparison at the same time.
    /// </summary>
    private const int KeptMax = 8;

    /// <summary>Limits the leases in all earlier marks to 8 MB. Leases are the only state that a mark copies.</summary>
    private const int EarlierLeasesMax = 500_000;

    /// <summary>Appends this mark to the earlier marks, dropping the oldest ones to stay within the limits.</summary>
    internal ImmutableArray<StateMark> After(ImmutableArray<StateMark> earlier)
    {
        while (earlier.Length >= KeptMax || earlier.Sum(static mark => mark.Leases.Count) > EarlierLeasesMax)
            earlier = earlier.RemoveAt(0);
        return earlier.Add(this);
    }
}
