using static KvStore.Ctl.Amounts;

namespace KvStore.Ctl;

/// <summary>Checks free disk space and inodes. The quota shows neither, as other programs may share the disk.</summary>
internal static class DiskChecks
{
    public const string FreeBytes = "kvstore_disk_free_bytes";

    private const string FreeInodes = "kvstore_disk_free_inodes";

    // The thresholds of the alert DiskLow. Both must be crossed, because 15 % of a large disk may last for weeks.
    private const double FreeRatioMin = 0.15;
    private const double FreeBytesMin = 10e9;

    /// <summary>Free space below this is critical. It is enough for two more WAL files.</summary>
    private const double FreeBytesCritical = 128e6;

    /// <summary>This many free inodes are enough for a large store and its copies, whatever the disk's size.</summary>
    private const double FreeInodesMin = 10_000;

    /// <summary>With fewer free inodes (a guess), the next merge of the store's files may use up the rest.</summary>
    private const double FreeInodesCritical = 100;

    private static readonly TimeSpan _horizon = TimeSpan.FromHours(4);

    /// <summary>
    /// Minimum observation time to forecast a full disk. Shorter trends are noise from store compactions or other
    /// programs.
    /// </summary>
    private static readonly TimeSpan _trendMin = TimeSpan.FromSeconds(30);

    public static IEnumerable<Symptom> Of(ExaminedCluster cluster) =>
        cluster.Readings.SelectMany(reading => Of(cluster, reading));

    /// <summary>Reports each shortage once for a member, because its directories often share a disk.</summary>
    private static IEnumerable<Symptom> Of(ExaminedCluster cluster, MemberReading reading)
    {
        var bytes = FullestFirst(reading, FreeBytes).Select(disk => OfBytes(cluster, reading, disk));
        var inodes = FullestFirst(reading, FreeInodes).Select(disk => OfInodes(cluster, reading, disk));
        return bytes.OfType<Symptom>().Take(1).Concat(inodes.OfType<Symptom>().Take(1));
    }

    private static IEnumerable<MetricsPage.MetricSample> FullestFirst(MemberReading reading, string freeMetric) =>
        (reading.Metrics?.All(freeMetric) ?? []).OrderBy(static disk => disk.Value);

    private static double? ValueFor(MetricsPage.MetricSample disk, MetricsPage? page, string metric) =>
        page?.All(metric).FirstOrDefault(sample => sample.Labels == disk.Labels)?.Value;

    private static Symptom? OfInodes(ExaminedCluster cluster, MemberReading reading, MetricsPage.MetricSample disk)
    {
        var free = disk.Value;
        // A file system without a limit, such as btrfs, reports a total of zero.
        var total = ValueFor(disk, reading.Metrics, "kvstore_disk_inodes") ?? 0;
        if (free >= Math.Min(FreeRatioMin * total, FreeInodesMin))
            return null;
        return new(
            Ailment.DiskLow,
            free < FreeInodesCritical ? Severity.Critical : Severity.Warning,
            cluster.NameOf(reading),
            $"the disk of {disk.Label("directory")} has {Count(free)} of {Count(total)} inodes free.",
            "Each file needs an inode, and a member that cannot create a file exits. Delete other files on that disk, but nothing in the data directory; `df -i` shows the result."
        );
    }

    private static Symptom? OfBytes(ExaminedCluster cluster, MemberReading reading, MetricsPage.MetricSample disk)
    {
        var free = disk.Value;
        var size = ValueFor(disk, reading.Metrics, "kvstore_disk_size_bytes") ?? 0;
        var taken = reading.Watched >= _trendMin ? ValueFor(disk, reading.Earlier?.Metrics, FreeBytes) - free : null;
        var left = taken > 0 ? free / taken * reading.Watched.TotalSeconds : null;
        if (size == 0 || !(free < Math.Min(FreeRatioMin * size, FreeBytesMin) || left < _horizon.TotalSeconds))
            return null;
        return new(
            Ailment.DiskLow,
            free < FreeBytesCritical ? Severity.Critical : Severity.Warning,
            cluster.NameOf(reading),
            $"the disk of {disk.Label("directory")} has {Bytes(free)} of {Bytes(size)} free."
                + (left is { } seconds ? $" At the present rate, it is full in {Time(seconds)}." : ""),
            "A member whose disk is full exits. Free or add space, but delete nothing in its data directory."
        );
    }
}
