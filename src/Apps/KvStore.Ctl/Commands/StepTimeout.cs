using System.Diagnostics;
using KvStore.Grpc;

namespace KvStore.Ctl;

/// <summary>
/// Applies a given `--command-timeout` to work that takes many steps, such as reading pages. The timeout limits the sum
/// of the steps. The time between two steps does not count, because a slow reader of the output may cause it.
/// </summary>
internal static class StepTimeout
{
    /// <param name="call">The command.</param>
    /// <param name="steps">
    /// The work. Its first step must have a timeout of its own, whose error names the cause.
    /// </param>
    /// <param name="stepLimit">The limit of each further step if `--command-timeout` is not given.</param>
    public static async IAsyncEnumerable<T> ApplyAsync<T>(
        Invocation call,
        IAsyncEnumerable<T> steps,
        TimeSpan stepLimit
    )
    {
        var isGiven = call.IsGiven(GlobalFlags.CommandTimeoutFlag);
        var left = GlobalFlags.CommandTimeout(call.Line);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(call.Stopping);
        await using var results = steps.GetAsyncEnumerator(limit.Token);
        while (true)
        {
            var started = Stopwatch.GetTimestamp();
            if (!await MoveNextAsync())
                yield break;
            limit.CancelAfter(Timeout.InfiniteTimeSpan);
            left -= Stopwatch.GetElapsedTime(started);
            yield return results.Current;
            limit.CancelAfter(LongTimes.Limit(isGiven ? left : stepLimit));
        }

        async Task<bool> MoveNextAsync()
        {
            try
            {
                return await results.MoveNextAsync();
            }
            catch (Exception ended)
                when (limit.IsCancellationRequested
                    && !call.Stopping.IsCancellationRequested
                    && ended is OperationCanceledException or GrpcException { Code: StatusCode.Canceled }
                )
            {
                throw CtlException.Failure("context deadline exceeded");
            }
        }
    }
}
