using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Reads what a status does not have: a member's release, and how long its reads, calls and syncs take. It works
/// between the samples, so a port that serves no metrics delays nothing. One caller at a time.
/// </summary>
internal sealed class MemberMeter(KvClient client)
{
    private const string CallMetric = "etcd_server_request_duration_seconds";
    private const string SyncMetric = "etcd_disk_wal_fsync_duration_seconds";

    private Task<MeterReading>? _reading;
    private MeterReading _latest = new();
    private MetricsPage? _metrics;

    /// <summary>
    /// Returns the reading that the last call began, and begins the next. While it still runs, there are no durations.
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
    /// A linearizable list of members waits for a majority as a read of a key does, but needs no permission for one.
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

/// <summary>What is null is unknown, or did not happen since the reading before.</summary>
internal sealed record MeterReading
{
    public string? Release { get; init; }

    public double? ReadMillis { get; init; }

    public Durations? Calls { get; init; }

    public Durations? Syncs { get; init; }

    public bool? ReportsCalls { get; init; }

    public bool? ReportsSyncs { get; init; }
}
