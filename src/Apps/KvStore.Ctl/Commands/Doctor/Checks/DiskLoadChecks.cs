using static KvStore.Ctl.Amounts;

namespace KvStore.Ctl;

/// <summary>Finds the members whose disk limits the rate of writes, although each single sync may be quick.</summary>
internal static class DiskLoadChecks
{
    /// <summary>A burst of writes can cause shorter stalls on any disk.</summary>
    private const double StalledRatioMax = 0.1;

    /// <summary>If writes wait although the log syncs less than this, they wait for processors or for peers.</summary>
    private const double SyncingRatioMax = 0.75;

    public static IEnumerable<Symptom> Of(ExaminedCluster cluster) =>
        from reading in cluster.Readings
        let evidence = EvidenceOf(reading)
        where evidence is not null
        select new Symptom(
            Ailment.DiskBusy,
            Severity.Notice,
            cluster.NameOf(reading),
            $"the disk limits the writes: {evidence}.",
            "Give the member a disk with more throughput and IOPS, unless its processors are fully used. `kvctl top` shows who writes."
        );

    private static string? EvidenceOf(MemberReading reading)
    {
        if (reading is not { Metrics: { } now, Earlier.Metrics: { } earlier, Watched.Ticks: > 0 })
            return null;

        double RatioOf(string secondsCounter)
        {
            var seconds = now.Value(secondsCounter) - earlier.Value(secondsCounter) ?? 0;
            return Math.Min(seconds / reading.Watched.TotalSeconds, 1);
        }

        var stalled = RatioOf("kvstore_store_write_stall_seconds_total");
        if (stalled > StalledRatioMax)
            return $"the store delays them {Percent(stalled)} of the time, because its flushes or merges are behind";

        if (IsHeldBack(earlier) && IsHeldBack(now))
            return "they wait for their turn, because the store's flushes or merges are behind";

        // Busy syncing alone proves nothing: under a moderate load, the log also syncs small batches nearly all the
        // time. So writes must be waiting, too.
        var syncing = RatioOf("etcd_disk_wal_fsync_duration_seconds_sum");
        if (syncing > SyncingRatioMax && HasWaitingWrites(earlier) && HasWaitingWrites(now))
            return $"they wait for their turn, and the log syncs {Percent(syncing)} of the time";
        return null;
    }

    private static bool IsHeldBack(MetricsPage page) =>
        page.Value("kvstore_store_write_limit_bytes_per_second") > 0 && HasWaitingWrites(page);

    private static bool HasWaitingWrites(MetricsPage page) =>
        page.All("kvstore_queue_calls").Any(static calls => calls.Label("queue") == "writes" && calls.Value > 0);
}
