using System.Collections.Concurrent;
using KvStore.Api;
using KvStore.Grpc;

namespace KvStore.Server;

/// <summary>
/// Runs the background jobs whose failure leaves the member's state sound. If a job throws, the supervisor logs and
/// counts the failure, and starts the job again after a backoff. A lane is no such job: its failure stops the member.
/// Thread-safe.
/// </summary>
internal sealed class JobSupervisor(ILogger logger, TimeProvider time)
{
    private static readonly TimeSpan _backoffMin = TimeSpan.FromSeconds(1);

    /// <summary>A job that always fails logs one stack in this time. A longer run resets the backoff.</summary>
    private static readonly TimeSpan _backoffMax = TimeSpan.FromMinutes(1);

    /// <summary>A job may hang on a disk, and the member must still close its files in time.</summary>
    private static readonly TimeSpan _stopTimeMax = TimeSpan.FromSeconds(2);

    private readonly ConcurrentQueue<(string Name, Task Run)> _jobs = new();
    private readonly ConcurrentDictionary<string, long> _failures = new(StringComparer.Ordinal);

    /// <summary>Runs the job until it returns, or until <paramref name="stopping"/> is cancelled.</summary>
    /// <param name="name">A constant for the log and for the metric's label, such as "auto-compaction".</param>
    /// <param name="job">Runs on the caller's thread until its first wait. It must be safe to run again.</param>
    /// <param name="stopping">Is passed to the job.</param>
    public void Start(string name, Func<CancellationToken, Task> job, CancellationToken stopping)
    {
        _failures.TryAdd(name, 0);
        _jobs.Enqueue((name, SuperviseAsync(name, job, stopping)));
    }

    /// <summary>Like <see cref="Start"/>, for a job that blocks. It runs outside the thread pool.</summary>
    public void StartBlocking(string name, Action<CancellationToken> job, CancellationToken stopping) =>
        Start(name, token => BlockingWork.RunAsync(() => job(token), token), stopping);

    /// <summary>For the archive's threads, which retry by themselves because they have last steps at a stop.</summary>
    public void CountFailure(string name) => _failures.AddOrUpdate(name, 1, static (_, failures) => failures + 1);

    /// <summary>Waits for the jobs, whose tokens must be cancelled. Logs the jobs that do not end in time.</summary>
    public async Task WaitForEndAsync()
    {
        var all = Task.WhenAll(_jobs.Select(static job => job.Run));
        await all.WaitAsync(_stopTimeMax, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (var (name, _) in _jobs.Where(static job => !job.Run.IsCompleted))
            logger.Warn("a background job did not stop in time", ("job", name));
    }

    public void WriteTo(PrometheusText text)
    {
        text.Family(MetricTable.JobFailuresTotal);
        foreach (var (name, failures) in _failures.ToArray().OrderBy(static job => job.Key, StringComparer.Ordinal))
            text.Sample(PrometheusText.Label("name", name), failures);
    }

    private async Task SuperviseAsync(string name, Func<CancellationToken, Task> job, CancellationToken stopping)
    {
        Exception? failure = null;
        var backoff = TimeSpan.Zero;
        var started = time.GetTimestamp();
        while (!stopping.IsCancellationRequested)
        {
            // The report and the backoff are inside the try block, because they too may find the heap full.
            try
            {
                if (failure is not null)
                {
                    backoff = NextBackoff(backoff, ran: time.GetElapsedTime(started));
                    var waiting = Task.Delay(backoff, time, stopping);
                    Report(name, failure, backoff);
                    await waiting;
                }

                started = time.GetTimestamp();
                await job(stopping);
                return;
            }
            catch (Exception thrown)
            {
                failure = thrown;
            }
        }
    }

    private static TimeSpan NextBackoff(TimeSpan last, TimeSpan ran)
    {
        if (last == TimeSpan.Zero || ran > _backoffMax)
            return _backoffMin;
        return 2 * last < _backoffMax ? 2 * last : _backoffMax;
    }

    private void Report(string name, Exception failure, TimeSpan backoff)
    {
        logger.Fail(failure, "a background job failed, and will start again", ("job", name), ("backoff", backoff));
        CountFailure(name);
    }
}
