using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Reads what a status lacks: a member's release, and the latency of its reads, calls and syncs. It runs in the
/// background, so a port without metrics delays no sample. Not thread-safe.
/// </summary>
internal sealed class MemberMeter(KvClient client)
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
        var readMillis = await TimeReadAsync(cancellation);
        var text = await UnlessFailedAsync(client.Maintenance.MetricsAsync(cancellation));
        var earlier = _metrics;
        var later = text is null ? null : new MetricsPage(text);
        _metrics = later;
        return new()
        {
            Release = later?.Release,
            ReadMillis = readMillis,
            Calls = earlier is null || later is null ? null : Durations.Between(earlier, later, CallMetric),
            Syncs = earlier is null || later is null ? null : Durations.Between(earlier, later, SyncMetric),
            ReportsCalls = later?.Value(CallMetric + "_count") is not null,
            ReportsSyncs = later?.Value(SyncMetric + "_count") is not null,
        };
    }

    /// <summary>
    /// Times a linearizable member list. Like a read it waits for a majority, but needs no permission for a key.
    /// </summary>
    private async Task<double?> TimeReadAsync(CancellationToken cancellation)
    {
        var startedAt = client.Options.Time.GetTimestamp();
        var list = await UnlessFailedAsync(
            client.Cluster.ListAsync(new MemberListRequest { Linearizable = true }, cancellation)
        );
        return list is null ? null : client.Options.Time.GetElapsedTime(startedAt).TotalMilliseconds;
    }

    private static async Task<T?> UnlessFailedAsync<T>(Task<T> call)
        where T : class
    {
        try
        {
            return await call;
        }
        catch (Exception failed) when (failed is GrpcException or IOException)
        {
            return null;
        }
    }
}

/// <summary>A member's release and latencies. Null means unknown, or no event since the previous reading.</summary>
internal sealed record MeterReading
{
    public string? Release { get; init; }

    public double? ReadMillis { get; init; }

    public Durations? Calls { get; init; }

    public Durations? Syncs { get; init; }

    public bool? ReportsCalls { get; init; }

    public bool? ReportsSyncs { get; init; }
}
