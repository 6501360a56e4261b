using KvStore.Grpc.Server;
using KvStore.Node;

namespace KvStore.Api;

/// <summary>Counts the calls that are refused for overload, by cause. Thread-safe.</summary>
/// <param name="time">The clock for <paramref name="onRefused"/>.</param>
/// <param name="onRefused">
/// Gets a cause and its count, limited by one <see cref="LogThrottle"/> per cause, so a new cause is reported at once.
/// </param>
public sealed class LoadRefusals(TimeProvider time, Action<Overload, long>? onRefused)
{
    private const string Metric = "kvstore_overload_refusals_total";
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
            onRefused?.Invoke(cause, count);
    }

    internal void WriteTo(PrometheusText text)
    {
        text.Family(Metric);
        foreach (var cause in Overload.All)
            text.Sample(Metric, PrometheusText.Label("cause", cause.Cause), _counts[cause].Count);
    }
}
