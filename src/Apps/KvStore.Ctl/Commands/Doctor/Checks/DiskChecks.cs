using static KvStore.Ctl.Amounts;

namespace KvStore.Ctl;

/// <summary>Checks free disk space. The quota does not show it, because other programs may share the disk.</summary>
internal static class DiskChecks
{
    public const string FreeBytes = "kvstore_disk_free_bytes";

    // The thresholds of the alert DiskLow. Both must be crossed, because 15 % of a large disk may last for weeks.
    private const double FreeRatioMin = 0.15;
    private const double FreeBytesMin = 10e9;

    /// <summary>Free space below this is critical. It is enough for two more WAL files.</summary>
    private const double FreeBytesCritical = 128e6;

    private static readonly TimeSpan _horizon = TimeSpan.FromHours(4);

    /// <summary>
    /// Minimum observation time to forecast a full disk. Shorter trends are noise from store compactions or other
    /// programs.
    /// </summary>
    private static readonly TimeSpan _trendMin = TimeSpan.FromSeconds(30);

    public static IEnumerable<Symptom> Of(ExaminedCluster cluster) =>
        cluster
            .Readings.Select(reading =>
                (reading.Metrics?.All(FreeBytes) ?? [])
                    .OrderBy(static disk => disk.Value)
                    .Select(disk => Of(cluster, reading, disk))
                    .FirstOrDefault(static symptom => symptom is not null)
            )
            .OfType<Symptom>();

    private static Symptom? Of(ExaminedCluster cluster, MemberReading reading, MetricsPage.MetricSample disk)
    {
        double? Same(MetricsPage? page, string metric) =>
            page?.All(metric).FirstOrDefault(sample => sample.Labels == disk.Labels)?.Value;
        var free = disk.Value;
        var size = Same(reading.Metrics, "kvstore_disk_size_bytes") ?? 0;
        var taken = reading.Watched >= _trendMin ? Same(reading.Earlier?.Metrics, FreeBytes) - free : null;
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
