using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>
/// The leadership of an election, until it is disposed or its session is lost. Use <see cref="Lost"/> as the cancellation token of the leader's work, and
/// <see cref="IsHeld"/> as a condition of its writes to the store.
/// </summary>
public sealed class Leadership : ILeadership
{
    private readonly Session _session;
    private readonly SessionQueue _queue;
    private readonly SessionQueueEntry _entry;
    private int _isResigned;

    internal Leadership(Session session, SessionQueue queue, SessionQueueEntry entry)
    {
        _session = session;
        _queue = queue;
        _entry = entry;
        Lost = session.Lost;
    }

    /// <inheritdoc />
    public KvBytes Key => _entry.Key;

    /// <inheritdoc />
    public Revision Fence => _entry.Created;

    /// <inheritdoc />
    public Condition IsHeld => _entry.IsHeld;

    /// <inheritdoc />
    public CancellationToken Lost { get; }

    /// <inheritdoc />
    public async Task ProclaimAsync(KvBytes value, CancellationToken cancellationToken = default)
    {
        var request = new TxnRequest
        {
            Compare = { _entry.IsHeld.Compare },
            Success = { Operation.Put(Key, value, new PutOptions { Lease = _session.Lease }).Request },
        };
        var answer = await _queue.RepeatAsync(() => _session.Client.Kv.TxnAsync(request, cancellationToken), cancellationToken).ConfigureAwait(false);
        if (!answer.Succeeded)
            throw _queue.Gone();
    }

    /// <summary>Resigns. The next candidate becomes the leader.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isResigned, 1) == 0)
            await _queue.LeaveAsync().ConfigureAwait(false);
    }
}
