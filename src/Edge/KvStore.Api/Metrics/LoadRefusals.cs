using KvStore.Grpc.Server;
using KvStore.Node;
using Microsoft.Extensions.Logging;

namespace KvStore.Api;

/// <summary>
/// Counts and logs the calls that are refused for overload. Each cause has its own <see cref="LogThrottle"/>, so a new
/// cause is logged at once. Thread-safe.
/// </summary>
public sealed class LoadRefusals(TimeProvider time, ILogger logger)
{
    private const long Never = long.MinValue;

    private readonly Dictionary<Overload, LogThrottle> _counts = Overload.All.ToDictionary(
        static cause => cause,
        _ => new LogThrottle(time)
    );

    private long _writeRefusedAt = Never;

    /// <summary>True if the queue of writes has refused a call within the last interval of the log.</summary>
    public bool IsRefusingWrites =>
        Volatile.Read(ref _writeRefusedAt) is not Never and var at && time.GetElapsedTime(at) < LogThrottle.Interval;

    public void Count(Overload cause)
    {
        if (cause == Overload.SlowWrites)
            Volatile.Write(ref _writeRefusedAt, time.GetTimestamp());
        if (_counts[cause].ShouldLog(out var count))
            logger.Warn(
                "too many requests; refused or ended a call",
                ("cause", cause.Cause),
                ("advice", cause.Advice),
                ("refusals", count)
            );
    }

    internal void WriteTo(PrometheusText text)
    {
        text.Family(MetricTable.OverloadRefusalsTotal);
        foreach (var cause in Overload.All)
            text.Sample(PrometheusText.Label("cause", cause.Cause), _counts[cause].Count);
    }
}
