namespace KvStore.Proxy;

internal static class StreamTasks
{
    /// <summary>
    /// Runs a stream's tasks. The first failure cancels the rest and is thrown once all have ended, so no task outlives
    /// the stream.
    /// </summary>
    public static async Task RunAsync(Func<CancellationToken, Task>[] tasks, CancellationToken cancellationToken)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task? failed = null;
        await foreach (var ended in Task.WhenEach(tasks.Select(run => run(ending.Token))))
        {
            if (ended.IsCompletedSuccessfully)
                continue;
            failed ??= ended;
            await ending.CancelAsync();
        }

        if (failed is not null)
            await failed;
    }
}
