using KvStore.Grpc;

namespace KvStore.Client;

/// <summary>Exponential backoff with jitter, using gRPC's factor for connections.</summary>
internal static class Backoff
{
    private const double Factor = 1.6;

    /// <summary>
    /// The backoff's cap. Far below gRPC's two minutes, because sessions and locks must find a restarted member soon.
    /// </summary>
    private const double MillisMax = 1_000;

    /// <summary>The next backoff, randomly shortened by up to 20% so that clients do not retry together.</summary>
    /// <param name="backoffs">The number of backoffs since the last success.</param>
    /// <param name="first">The first backoff.</param>
    public static TimeSpan After(int backoffs, TimeSpan first)
    {
        var firstMillis = Math.Max(1, LongTimes.Pause(first).TotalMilliseconds);
        var millis = Math.Min(firstMillis * Math.Pow(Factor, backoffs), Math.Max(firstMillis, MillisMax));
        return TimeSpan.FromMilliseconds(millis * (0.8 + 0.2 * Random.Shared.NextDouble()));
    }
}
