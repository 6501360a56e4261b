using System.Diagnostics;
using KvStore.Node;

namespace KvStore.Server;

/// <summary>
/// Ends the process when the member was removed or fenced. <paramref name="ending"/> gets the exit code, or an
/// exception that <see cref="MemberProcess"/> logs.
/// </summary>
internal sealed class MemberExit(ServerParts parts, RunningMember member, TaskCompletionSource<int> ending)
{
    /// <summary>
    /// A removed member keeps running this long, so that a client that removed it through this member gets the answer.
    /// </summary>
    private static readonly TimeSpan _removedGrace = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The longest time that a removed leader waits for the other members to learn of its removal. They keep their
    /// connections to it for the same time.
    /// </summary>
    private static readonly TimeSpan _leavingMax = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan _leavingPoll = TimeSpan.FromMilliseconds(100);

    private readonly TaskCompletionSource _mustExit = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public void OnTick()
    {
        if (member.Gate.Fence is not null || member.Gate.Removal != Removal.None || member.Node.Status.IsRemoved)
            _mustExit.TrySetResult();
    }

    public async Task WatchAsync(CancellationToken stopping)
    {
        try
        {
            await _mustExit.Task.WaitAsync(stopping);
            if (member.Gate.Fence is { } fence)
                ending.TrySetException(new FencedException(fence, parts.Options.DataDirectory));
            else
                await ExitAsRemovedAsync(stopping);
        }
        catch (OperationCanceledException)
        {
            // The member is stopping already.
        }
    }

    private async Task ExitAsRemovedAsync(CancellationToken stopping)
    {
        await WaitUntilRemovalIsKnownAsync(stopping);
        var isConfirmed = await member.Gate.TryFenceAsRemovedAsync();
        var advice = isConfirmed
            ? Remedies.AfterRemoval
            : "keep its data directory unless you removed the member yourself, because members of an older release also say this after a recovery";
        parts.Logger.Warn(
            $"the member has been permanently removed from the cluster; {advice}",
            ("data-dir", parts.Options.DataDirectory)
        );
        await Task.Delay(_removedGrace, stopping);
        // The exit code is 0, because a restart would not help.
        ending.TrySetResult(0);
    }

    /// <summary>
    /// A removed leader keeps running until the other members know about its removal (RAFT-16). Until then, they might
    /// not have a majority without it.
    /// </summary>
    private async Task WaitUntilRemovalIsKnownAsync(CancellationToken stopping)
    {
        using var poll = new PeriodicTimer(_leavingPoll);
        var since = Stopwatch.GetTimestamp();
        while (member.Node.Status.IsLeaving && Stopwatch.GetElapsedTime(since) < _leavingMax)
            await poll.WaitForNextTickAsync(stopping);
    }
}
