using KvStore.Api;

namespace KvStore.Server;

/// <summary>Counts requests for /metrics, as Prometheus' library does. Thread-safe.</summary>
internal sealed class ScrapeCounts
{
    private long _inFlight;
    private long _answered;
    private long _failed;

    /// <summary>
    /// The page that <paramref name="write"/> writes, followed by these counts. The current request counts as in
    /// flight.
    /// </summary>
    public string Answer(Action<PrometheusText> write)
    {
        Interlocked.Increment(ref _inFlight);
        var isWritten = false;
        try
        {
            var text = new PrometheusText();
            write(text);
            WriteTo(text);
            isWritten = true;
            return text.ToString();
        }
        finally
        {
            Interlocked.Decrement(ref _inFlight);
            Interlocked.Increment(ref isWritten ? ref _answered : ref _failed);
        }
    }

    private void WriteTo(PrometheusText text)
    {
        text.Only(MetricTable.PromhttpMetricHandlerRequestsInFlight, Interlocked.Read(ref _inFlight));
        text.Family(MetricTable.PromhttpMetricHandlerRequestsTotal);
        text.Sample("code=\"200\"", Interlocked.Read(ref _answered));
        text.Sample("code=\"500\"", Interlocked.Read(ref _failed));
        // Always 0: Prometheus' library answers 503 above a limit of parallel scrapes, which KvStore does not have.
        text.Sample("code=\"503\"", 0);
    }
}
