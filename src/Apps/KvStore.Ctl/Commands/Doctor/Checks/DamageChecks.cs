namespace KvStore.Ctl;

/// <summary>Reports damaged stores, and the disks that keep damaging them.</summary>
internal static class DamageChecks
{
    /// <summary>A member makes no further repair after this many in a week.</summary>
    private const int RepairsMax = 3;

    public static IEnumerable<Symptom> Of(ExaminedCluster cluster) =>
        cluster.Readings.SelectMany(reading => Of(cluster, reading));

    private static IEnumerable<Symptom> Of(ExaminedCluster cluster, MemberReading reading)
    {
        var name = cluster.NameOf(reading);
        var cause = reading.Conditions.StoreDamage;
        if (cause.Length > 0 || reading.HashMetDamage || reading.Metrics?.Value("kvstore_store_damaged") > 0)
        {
            yield return new(
                Ailment.StoreDamaged,
                Severity.Critical,
                name,
                cause.Length > 0 ? $"its store is damaged ({cause})." : "its store is damaged.",
                "It fetches a sound store from a peer by itself; if this finding stays, its log says why it cannot. "
                    + "Without a sound peer, stop all members, and run `kvctl member recover`. Check its disk."
            );
        }

        var repairs = reading.Metrics?.Value("kvstore_store_recent_repairs") ?? reading.Conditions.RecentRepairs;
        if (repairs > 0)
        {
            var isAtLimit = repairs >= RepairsMax;
            yield return new(
                Ailment.DiskDamagesStores,
                isAtLimit ? Severity.Critical : Severity.Notice,
                name,
                $"its store has needed a repair {(repairs == 1 ? "once" : $"{Amounts.Count(repairs)} times")} in the last week.",
                isAtLimit
                    ? "It makes no further repair. Replace its disk, or the member."
                    : "Check its disk, with `dmesg` and the state of its volumes."
            );
        }
    }
}
