namespace KvStore.Grpc.Client;

internal static class Waits
{
    /// <summary>
    /// Returns when the task has ended, the timeout has passed or the token is cancelled. Never throws.
    /// </summary>
    public static async Task AtMostAsync(
        Task task,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        using var timer = new CancellationTokenSource(timeout, time);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(timer.Token, cancellationToken);
        await task.WaitAsync(ending.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
