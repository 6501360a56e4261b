using KvStore.Grpc;
using KvStore.Testing;

namespace KvStore.Faults;

/// <summary>The run judges safety, not speed. So its waits are long, and only a hang ends one.</summary>
internal static class Waits
{
    /// <summary>For the run's own calls, which it repeats.</summary>
    public static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Longer than any fault with its recovery, also on a machine that others keep busy.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(4);

    /// <summary>Lets time pass, for a fault or between calls. Returns false if it was stopped.</summary>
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
            Patience,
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
        await task.WaitAsync(Patience).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!task.IsCompleted)
            throw new TimeoutException($"waited {Patience} for {what}");
        await task;
    }

    public static async Task<T> ForAsync<T>(string what, Task<T> task)
    {
        await ForAsync(what, (Task)task);
        return await task;
    }
}
