using KvStore.Node;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Batches the lease renewals that arrive while the leader answers earlier ones, so that they share one call and one
/// round of heartbeats. If no group is in flight, a renewal is sent at once. Thread-safe.
/// </summary>
/// <remarks>
/// A renewal never joins a group that was already sent: the leader must confirm its leadership after the request
/// arrived (L3).
/// </remarks>
/// <param name="ask">Asks the leader, and returns a TTL for each renewal.</param>
/// <param name="options">The clock, and the longest wait for an earlier group.</param>
internal sealed class RenewalGroups(Func<NodeRequest.KeepAlives, Task<IReadOnlyList<long>>> ask, ApiOptions options)
{
    /// <summary>
    /// The most renewals per group. The Apply thread handles this many in about 0.1 ms, so they delay no write.
    /// </summary>
    private const int RenewalsMax = 1024;

    private readonly Lock _lock = new();
    private Group? _open;
    private Task _lastAnswer = Task.CompletedTask;

    /// <summary>Adds renewals to a group. Their TTLs begin at the position <c>First</c> of its answer.</summary>
    public (Task<IReadOnlyList<long>> Answer, int First) Join(ReadOnlySpan<LeaseId> leases, in Caller caller)
    {
        Group group;
        Task? earlier = null;
        int first;
        lock (_lock)
        {
            if (_open is null || _open.Renewals.Count + leases.Length > RenewalsMax)
            {
                _open = new Group();
                earlier = _lastAnswer;
                _lastAnswer = _open.Answer.Task;
            }

            group = _open;
            first = _open.Renewals.Count;
            foreach (var lease in leases)
                group.Renewals.Add(new NodeRequest.KeepAlive(lease, caller));
        }

        if (earlier is not null)
            _ = SendAsync(group, earlier);
        return (group.Answer.Task, first);
    }

    private async Task SendAsync(Group group, Task earlier)
    {
        // Wait at most one tick for the earlier group, which may be lost or stuck at a hung leader, so that these
        // renewals do not time out.
        if (!earlier.IsCompleted)
            await earlier
                .WaitAsync(options.TickInterval, options.Time)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_lock)
        {
            if (_open == group)
                _open = null;
        }

        var asked = ask(new NodeRequest.KeepAlives(group.Renewals));
        await ((Task)asked).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        group.Answer.SetFromTask(asked);
    }

    private sealed class Group
    {
        public List<NodeRequest.KeepAlive> Renewals { get; } = [];

        /// <summary>
        /// Continuations run inline on the pool thread that got the answer; each writes only a few bytes.
        /// </summary>
        public TaskCompletionSource<IReadOnlyList<long>> Answer { get; } = new();
    }
}
