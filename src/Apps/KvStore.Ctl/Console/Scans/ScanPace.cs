namespace KvStore.Ctl;

/// <summary>
/// Throttles the console's scans across all tabs: one call at a time, each followed by an equally long delay. So they
/// take at most half of one processor, and slow down when the cluster does. Thread-safe.
/// </summary>
internal sealed class ScanPace(TimeProvider time) : IDisposable
{
    private readonly SemaphoreSlim _permit = new(1);
    private long _endedAt;
    private TimeSpan _took;

    /// <summary>
    /// Runs the call after the throttling delay. Returns its answer and its duration, which excludes that delay.
    /// </summary>
    public async Task<(T Answer, TimeSpan Took)> RunAsync<T>(Func<Task<T>> call, CancellationToken cancellation)
    {
        await _permit.WaitAsync(cancellation);
        try
        {
            // Round up, because Task.Delay rounds down to milliseconds.
            if (_took - time.GetElapsedTime(_endedAt) is { Ticks: > 0 } rest)
                await Task.Delay(TimeSpan.FromMilliseconds(Math.Ceiling(rest.TotalMilliseconds)), time, cancellation);
            var startedAt = time.GetTimestamp();
            var running = call();
            await ((Task)running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _endedAt = time.GetTimestamp();
            _took = time.GetElapsedTime(startedAt, _endedAt);
            return (await running, _took);
        }
        finally
        {
            _permit.Release();
        }
    }

    public void Dispose() => _permit.Dispose();
}
