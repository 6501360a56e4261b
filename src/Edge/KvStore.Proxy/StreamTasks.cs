namespace KvStore.Proxy;

/// <summary>Runs the tasks that serve one stream.</summary>
internal static class StreamTasks
{
    /// <summary>
    /// The first failure cancels the other tasks, and is thrown when all have ended. So no task outlives its stream.
    /// </summary>
    public static async Task RunAsync(Func<CancellationToken, Task>[] tasks, CancellationToken cancellationToken)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task? failed = null;
        await foreach (var ended in Task.WhenEach(tasks.Select(run => run(ending.Token))).ConfigureAwait(false))
        {
            if (ended.IsCompletedSuccessfully)
                continue;
            failed ??= ended;
            await ending.CancelAsync().ConfigureAwait(false);
        }

        if (failed is not null)
            await failed.ConfigureAwait(false);
    }
}
