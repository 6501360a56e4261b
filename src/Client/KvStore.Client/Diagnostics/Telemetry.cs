using System.Diagnostics;
using System.Diagnostics.Metrics;
using KvStore.Grpc.Client;
using KvStore.Primitives;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Client;

/// <summary>
/// The log, the spans and the metrics of one client. Without a listener, a call allocates nothing for them.
/// Thread-safe.
/// </summary>
internal sealed class Telemetry
{
    public static readonly ActivitySource Source = new(KvClient.TelemetryName);

    private static readonly Meter _sharedMeter = new(KvClient.TelemetryName);

    /// <summary>
    /// OpenTelemetry's histogram buckets for databases, plus one below a millisecond, because most reads are that fast.
    /// </summary>
    private static readonly InstrumentAdvice<double> _durationBuckets = new()
    {
        HistogramBucketBoundaries = [0.0005, 0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10],
    };

    private readonly Counter<long> _failedConnections;
    private readonly Counter<long> _interruptedWatches;
    private readonly Counter<long> _lostSessions;

    public Telemetry(KvClientOptions options)
    {
        Log = options.LoggerFactory?.CreateLogger(KvClient.TelemetryName) ?? NullLogger.Instance;
        // A meter reuses instruments by name, so further clients add no duplicates.
        var meter = options.MeterFactory?.Create(KvClient.TelemetryName) ?? _sharedMeter;
        Operations = meter.CreateHistogram(
            "db.client.operation.duration",
            "s",
            "Duration of calls, with all repeats.",
            tags: null,
            _durationBuckets
        );
        Attempts = meter.CreateHistogram(
            "rpc.client.call.duration",
            "s",
            "Duration of each attempt that was sent to a member.",
            tags: null,
            _durationBuckets
        );
        _failedConnections = meter.CreateCounter<long>(
            "kvstore.client.connection.failures",
            "{failure}",
            "Failed attempts to connect."
        );
        _interruptedWatches = meter.CreateCounter<long>(
            "kvstore.client.watch.interruptions",
            "{interruption}",
            "Streams of watches that broke."
        );
        _lostSessions = meter.CreateCounter<long>(
            "kvstore.client.session.losses",
            "{session}",
            "Sessions that ended without being closed."
        );
    }

    public ILogger Log { get; }

    public Histogram<double> Operations { get; }

    public Histogram<double> Attempts { get; }

    public static TagList TagsOf(EndpointName? endpoint) =>
        endpoint switch
        {
            null => default,
            { SocketPath: { } path } => new TagList { { "server.address", path } },
            _ => new TagList { { "server.address", endpoint.Host.Trim('[', ']') }, { "server.port", endpoint.Port } },
        };

    /// <summary>Starts to measure a call. Null if nobody listens.</summary>
    public ObservedCall? Observe(string path) =>
        Source.HasListeners() || Operations.Enabled || Attempts.Enabled ? new ObservedCall(this, path) : null;

    public void OnNotConnected(EndpointName endpoint, ConnectionCause cause)
    {
        var tags = TagsOf(endpoint);
        tags.Add("error.type", cause.ToString());
        _failedConnections.Add(1, tags);
    }

    public void OnWatchInterrupted(long nextRevision, string reason)
    {
        _interruptedWatches.Add(1);
        Log.WatchInterrupted(nextRevision, reason);
    }

    public void OnSessionLost(LeaseId lease, SessionEnd reason)
    {
        _lostSessions.Add(1);
        Log.SessionLost(lease, reason);
    }
}
