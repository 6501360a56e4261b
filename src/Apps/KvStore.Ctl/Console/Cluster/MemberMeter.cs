using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Reads what a status lacks: a member's release, and the latency of its reads, calls and syncs. It runs in the
/// background, so a port without metrics delays no sample. Not thread-safe.
/// </summary>
internal sealed class MemberMeter(MemberVisit visit)
{
    private const string CallMetric = "etcd_server_request_duration_seconds";
    private const string SyncMetric = "etcd_disk_wal_fsync_duration_seconds";

    private Task<MeterReading>? _reading;
    private MeterReading _latest = new();
    private MetricsPage? _metrics;

    /// <summary>
    /// Returns the measurement that the previous call started, and starts the next one. If that measurement is still
    /// running, starts none, and returns the last finished one without its latencies.
    /// </summary>
    public async Task<MeterReading> TakeAsync(CancellationToken cancellation)
    {
        if (_reading is { IsCompleted: false })
            return _latest with { ReadMillis = null, Calls = null, Syncs = null };
        _latest = _reading is null ? _latest : await _reading;
        _reading = ReadAsync(cancellation);
        return _latest;
    }

    private async Task<MeterReading> ReadAsync(CancellationToken cancellation)
    {
        var status = visit.Reading.Status!;
        var (readMillis, readFailure) = await TimeReadAsync(cancellation);
        var (text, _) = await MemberVisit.TryAsync(visit.Client.Maintenance.MetricsAsync(cancellation));
        var earlier = _metrics;
        var later = text is null ? null : new MetricsPage(text);
        _metrics = later;
        return new()
        {
            Release = later?.Release,
            ReadMillis = readMillis,
            FailedRead = readFailure is null ? null : (readFailure, status),
            Calls = earlier is null || later is null ? null : Durations.Between(earlier, later, CallMetric),
            Syncs = earlier is null || later is null ? null : Durations.Between(earlier, later, SyncMetric),
            ReportsCalls = later?.Value(CallMetric + "_count") is not null,
            ReportsSyncs = later?.Value(SyncMetric + "_count") is not null,
        };
    }

    /// <summary>
    /// Times a linearizable member list. Like a read it waits for a majority, but needs no permission for a key.
    /// </summary>
    private async Task<(double? Millis, Exception? Failure)> TimeReadAsync(CancellationToken cancellation)
    {
        var time = visit.Client.Options.Time;
        var startedAt = time.GetTimestamp();
        var listing = visit.Client.Cluster.ListAsync(new MemberListRequest { Linearizable = true }, cancellation);
        var (_, failure) = await MemberVisit.TryAsync(listing);
        if (failure is null)
            return (time.GetElapsedTime(startedAt).TotalMilliseconds, null);
        return (null, MemberReading.IsAboutUsers(failure) ? null : failure);
    }
}

/// <summary>A member's release and latencies. Null means unknown, or no event since the previous reading.</summary>
internal sealed record MeterReading
{
    public string? Release { get; init; }

    public double? ReadMillis { get; init; }

    /// <summary>Why the test read failed, and the member's status at that time.</summary>
    public (Exception Failure, StatusResponse Status)? FailedRead { get; init; }

    public Durations? Calls { get; init; }

    public Durations? Syncs { get; init; }

    public bool? ReportsCalls { get; init; }

    public bool? ReportsSyncs { get; init; }
}
