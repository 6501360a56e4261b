using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Tells how old bases (full backups) are, even if the wall clock has jumped ahead. The maintenance thread only.
/// </summary>
/// <remarks>
/// A cluster with changes writes bases at known intervals. A longer time between two bases, or since the newest, means
/// an idle cluster or a wrong clock, and is not added to a base's age. The time since this member first listed a base
/// always counts, because it is measured on the monotonic clock. So a wrong clock shortens the retention by at most one
/// interval, and in an idle cluster a base is only kept longer.
/// </remarks>
internal sealed class BaseAges(ArchiveOptions options)
{
    private Dictionary<string, Instant> _firstSeen = [];

    /// <summary>
    /// The position in the list of the newest base that is certainly at least <paramref name="age"/> old, or -1.
    /// </summary>
    public int LastOlderThan(TimeSpan age, List<ListedBase> bases, DateTime date, Instant now)
    {
        var before = _firstSeen;
        _firstSeen = [];
        foreach (var listed in bases)
            _firstSeen[listed.Name] = before.GetValueOrDefault(listed.Name, now);
        var usualMax = options.TimeBetweenBases + options.UpkeepInterval + options.RestoreGrace;
        var proven = TimeSpan.Zero;
        var later = date;
        for (var slot = bases.Count - 1; slot >= 0; slot--)
        {
            var time = bases[slot].At.Time;
            var seen = now - _firstSeen[bases[slot].Name];
            if (later > time && later - time <= usualMax)
                proven += later - time;
            proven = seen > proven ? seen : proven;
            later = time;
            if (proven >= age && date - time >= age)
                return slot;
        }

        return -1;
    }
}
