using KvStore.Grpc;
using KvStore.Testing;

namespace KvStore.Faults;

/// <summary>
/// Waiting and polling. The run checks safety, not speed, so the timeouts are so long that only a hang exceeds them.
/// </summary>
internal static class Waits
{
    /// <summary>The timeout for one attempt of the calls that the run itself makes and retries.</summary>
    public static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Sleeps during a fault or between calls. Returns false if the sleep was cancelled.</summary>
    public static async Task<bool> PassAsync(TimeSpan time, CancellationToken stop = default)
    {
        await Task.Delay(time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return !stop.IsCancellationRequested;
    }

    public static Task UntilAsync(string what, Func<bool> isDone) => UntilAsync(what, () => Task.FromResult(isDone()));

    /// <summary>Polls a condition. A failed call means that it does not hold yet.</summary>
    public static Task UntilAsync(string what, Func<Task<bool>> isDone)
    {
        GrpcException? lastFailure = null;
        return Until.TrueAsync(
            PollAsync,
            Timeouts.Longest,
            TimeSpan.FromMilliseconds(200),
            () => $"{lastFailure?.Message}",
            what
        );

        async Task<bool> PollAsync()
        {
            try
            {
                return await isDone();
            }
            catch (GrpcException failure)
            {
                lastFailure = failure;
                return false;
            }
        }
    }

    public static async Task ForAsync(string what, Task task)
    {
        await task.WaitAsync(Timeouts.Longest).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!task.IsCompleted)
            throw new TimeoutException($"waited {Timeouts.Longest} for {what}");
        await task;
    }

    public static async Task<T> ForAsync<T>(string what, Task<T> task)
    {
        await ForAsync(what, (Task)task);
        return await task;
    }
}
