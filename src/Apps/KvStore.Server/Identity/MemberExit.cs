using KvStore.Node;
using KvStore.Primitives;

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

    private Instant? _removedAt;
    private Task? _exiting;

    public void OnTick(Instant now)
    {
        // A removal is also stored as a fence. Ignore the fence then, so that the removed member gets its grace period.
        if (_removedAt is null && member.Gate.Fence is { } fence)
            ending.TrySetException(new FencedException(fence, parts.Options.DataDirectory));
        else if (member.Gate.IsRemoved)
            _removedAt ??= now;
        // A removed leader keeps running until the other members know about its removal (RAFT-16). Until then, they
        // might not have a majority without it.
        if (_removedAt is { } since && (!member.Node.Status.IsLeaving || now - since >= _leavingMax))
            _exiting ??= Task.Run(ExitAsRemovedAsync);
    }

    private async Task ExitAsRemovedAsync()
    {
        await member.Gate.FenceAsRemovedAsync();
        parts.Logger.Warn(
            $"the member has been permanently removed from the cluster; {Remedies.AfterRemoval}",
            ("data-dir", parts.Options.DataDirectory)
        );
        await Task.Delay(_removedGrace);
        // The exit code is 0, because a restart would not help.
        ending.TrySetResult(0);
    }
}
