using KvStore.Grpc;

namespace KvStore.Client;

/// <summary>Pauses that grow with each failure, by the factor of gRPC's connection back-off.</summary>
internal static class Backoff
{
    private const double Factor = 1.6;

    /// <summary>
    /// Far less than gRPC's two minutes, because sessions and locks depend on finding a restarted member soon.
    /// </summary>
    private const double MillisMax = 1_000;

    /// <summary>
    /// The next pause. It is up to a fifth shorter, so that clients that failed together do not come back together.
    /// </summary>
    /// <param name="backoffs">The number of pauses since the last success.</param>
    /// <param name="first">The first pause.</param>
    public static TimeSpan After(int backoffs, TimeSpan first)
    {
        var firstMillis = Math.Max(1, LongTimes.Pause(first).TotalMilliseconds);
        var millis = Math.Min(firstMillis * Math.Pow(Factor, backoffs), Math.Max(firstMillis, MillisMax));
        return TimeSpan.FromMilliseconds(millis * (0.8 + 0.2 * Random.Shared.NextDouble()));
    }
}
