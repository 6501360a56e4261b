using KvStore.Node;
using KvStore.StateMachine;

namespace KvStore.Server;

/// <summary>
/// Waits until a member is up to date. A restarted member finds the leader at once, but still lacks recent writes. If
/// it reported ready then, a rolling restart would stop the next member too early, and clients would read old data.
/// </summary>
/// <param name="status">The node's status.</param>
/// <param name="read">Completes when this member has applied everything committed before the call.</param>
internal sealed class Readiness(Func<NodeStatus> status, Func<ValueTask<Reply>> read)
{
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(5);

    /// <summary>Retries the read until it succeeds: there may be no leader, or no answer in time.</summary>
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
    /// Waits until the member is ready, or is stranded: it has applied its log and had no leader for
    /// <paramref name="timeout"/>. Its data may then be the last copy, which the operator must be able to read and
    /// save. A non-voter that takes no entries is stranded at once: it cannot catch up, and its status says why.
    /// </summary>
    /// <param name="ready">The task of <see cref="WaitAsync"/>.</param>
    /// <param name="mayBeStranded">False while a member without a leader must keep waiting for one.</param>
    /// <param name="timeout">The time without a leader after which the member is unlikely to get one.</param>
    /// <param name="time">The clock.</param>
    public async Task<StartOutcome> UntilReadyOrStrandedAsync(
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
            if (now.Suspension is { TakesEntries: false })
                return StartOutcome.TooFull;
            if (now.HasLeader)
                since = time.GetTimestamp();
            else if (now.AppliedIndex >= now.CommitIndex && time.GetElapsedTime(since) >= timeout && mayBeStranded())
                return StartOutcome.NoLeader;
        }

        await ready;
        return StartOutcome.Ready;
    }
}

/// <summary>The reason why a starting member opens its client ports.</summary>
internal enum StartOutcome
{
    /// <summary>The member has caught up.</summary>
    Ready,

    /// <summary>The member has applied its log, and finds no leader.</summary>
    NoLeader,

    /// <summary>The member is a non-voter that takes no entries for lack of memory, so it cannot catch up.</summary>
    TooFull,
}
