using KvStore.Node;
using KvStore.StateMachine;

namespace KvStore.Server;

/// <summary>
/// Waits until a member is up to date, so that it may report that it is ready. A restarted member finds the leader at
/// once, but still lacks recent writes. If it was ready then, a rolling restart would stop the next member too early,
/// and clients would read old data.
/// </summary>
/// <param name="status">The node's status.</param>
/// <param name="read">
/// Completes when this member has applied everything that was committed at the time of the call.
/// </param>
internal sealed class Readiness(Func<NodeStatus> status, Func<ValueTask<Reply>> read)
{
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(5);

    /// <summary>Repeats the read if there is no leader or no answer in time.</summary>
    /// <exception cref="OperationCanceledException"><paramref name="stopping"/> was cancelled.</exception>
    public async Task WaitAsync(CancellationToken stopping)
    {
        using var poll = new PeriodicTimer(_poll);
        while (
            status() is not { IsPublished: true, HasLeader: true }
            || (await read().AsTask().WaitAsync(stopping)).Error is not null
        )
            await poll.WaitForNextTickAsync(stopping);
    }

    /// <summary>
    /// Waits until the member is ready, or has applied its log and had no leader for so long that it will hardly get
    /// one. Its data may then be the last that is left, and the operator must be able to see and save it.
    /// </summary>
    /// <param name="ready">The task of <see cref="WaitAsync"/>.</param>
    /// <param name="mayBeStranded">False while the member must go on waiting for a leader.</param>
    /// <param name="timeout">How long the member must have been without a leader.</param>
    /// <param name="time">The clock.</param>
    public async Task UntilReadyOrStrandedAsync(
        Task ready,
        Func<bool> mayBeStranded,
        TimeSpan timeout,
        TimeProvider time
    )
    {
        using var poll = new PeriodicTimer(timeout / 10, time);
        var since = time.GetTimestamp();
        while (await Task.WhenAny(ready, poll.WaitForNextTickAsync().AsTask()) != ready)
        {
            var now = status();
            if (now.HasLeader)
                since = time.GetTimestamp();
            else if (now.AppliedIndex >= now.CommitIndex && time.GetElapsedTime(since) >= timeout && mayBeStranded())
                return;
        }

        await ready;
    }
}
