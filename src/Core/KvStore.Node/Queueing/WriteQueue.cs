using System.Diagnostics.CodeAnalysis;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Admits the writes of a member's clients to the log: directly while the <see cref="WriteWindow"/> has room and
/// the <see cref="WritePace"/> allows it, and otherwise through a <see cref="FairQueue{T}"/>. Not thread-safe.
/// </summary>
/// <remarks>
/// An admitted write keeps its room even if its caller gives up, because its entry stays in the log. The room is free
/// once the node refuses the write, or applies it or a later one.
/// A full window may have no room for seconds. So a connection without a waiting write may put small writes into a
/// reserve, an eighth of the member's floor. Such a write waits only in the log, and not also in front of it.
/// Writes that a link or a former leader has lost get no reply. So after a silence, a full window admits one more write
/// as a probe, whose reply frees their room.
/// docs/internals/WRITE-QUEUE.md lists all mechanisms with their tests.
/// </remarks>
public sealed class WriteQueue(WriteWindow window, long memoryBytesMax, TimeSpan requestTimeout)
{
    private readonly FairQueue<QueuedWrite> _queue = new(memoryBytesMax);
    private readonly Dictionary<RequestId, (QueuedWrite Write, Flow Flow)> _waiting = [];
    private readonly Dictionary<(Flow Flow, uint KeyHash), WaitingKey> _waitingKeys = [];
    private readonly LinkedList<Admitted> _inOrder = [];
    private readonly Dictionary<RequestId, LinkedListNode<Admitted>> _admitted = [];
    private readonly WritePace _pace = new();

    // These writes have room in the window's reserve, and are handed out next.
    private readonly Queue<QueuedWrite> _passing = new();
    private long _admittedBytes;
    private long _reserveBytes;
    private Instant _silentSince;
    private long _lastCost;
    private Instant? _lastAppliedAt;

    public WriteWindow Window => window;

    public long WindowBytesAt(Instant now) => window.BytesAt(now, WaitAt(now));

    /// <summary>Admits a write without a wait. False if the caller must <see cref="Add"/> it.</summary>
    public bool TryAdmit(RequestId id, long cost, PacedMoment moment)
    {
        if (_queue.Count > 0 || _passing.Count > 0 || !HasRoom(moment.Now))
            return false;
        Admit(new Admitted(id, cost, moment.Now, IsInReserve: false), moment);
        return true;
    }

    /// <summary>
    /// Queues a write. A removal goes into a second flow, and so overtakes the other writes of its connection. But the
    /// waiting writes of one key share a flow, which keeps their order: a lock's key that was written after its removal
    /// would block the lock.
    /// </summary>
    public void Add(Flow flow, QueuedWrite write)
    {
        var isIdle = !_queue.HasCallsOf(flow) && !_queue.HasCallsOf(flow with { IsForRemovals = true });
        if (isIdle && _pace.DelayAt(write.Since) is null && window.FitsReserve(write.Cost, _reserveBytes))
        {
            _reserveBytes += write.Cost;
            _passing.Enqueue(write);
            return;
        }

        var key = (flow, write.KeyHash);
        var sameKey = _waitingKeys.GetValueOrDefault(key, new WaitingKey(Writes: 0, write.IsRemoval));
        _queue.Add(flow with { IsForRemovals = sameKey.IsWithRemovals }, write);
        _waiting.Add(write.Proposal.Id, (write, flow));
        _waitingKeys[key] = sameKey with { Writes = sameKey.Writes + 1 };
    }

    /// <inheritdoc cref="FairQueue{T}.TryEvict"/>
    public bool TryEvict([NotNullWhen(true)] out QueuedWrite? write)
    {
        if (!_queue.TryEvict(out write))
            return false;
        Withdraw(write.Proposal.Id);
        return true;
    }

    /// <summary>True if it is the turn of a waiting write. Time alone can make this true.</summary>
    public bool HasNext(Instant now) => _passing.Count > 0 || (_queue.Count > 0 && HasRoom(now));

    /// <summary>How long the <see cref="WritePace"/> still holds back the waiting writes, or null.</summary>
    public TimeSpan? PaceDelayAt(Instant now) => _queue.Count > 0 ? _pace.DelayAt(now) : null;

    /// <summary>Removes the next write from the queue, and admits it unless it is late.</summary>
    public QueuedWrite TakeNext(PacedMoment moment, out bool isLate)
    {
        Check.That(HasNext(moment.Now), "a write waits, and the window has room");
        if (_passing.TryDequeue(out var small))
        {
            isLate = false;
            Admit(new Admitted(small.Proposal.Id, small.Cost, moment.Now, IsInReserve: true), moment);
            return small;
        }

        var write = _queue.Take(moment.Now, out isLate);
        Withdraw(write.Proposal.Id);
        isLate &= HasMovedSince(write.Since);
        if (!isLate)
            Admit(new Admitted(write.Proposal.Id, write.Cost, moment.Now, IsInReserve: false), moment);
        return write;
    }

    /// <summary>Removes a write from the queue, if it waits there.</summary>
    public void Withdraw(RequestId id)
    {
        if (!_waiting.Remove(id, out var waiting))
            return;
        _queue.Remove(waiting.Write);
        var key = (waiting.Flow, waiting.Write.KeyHash);
        _waitingKeys.Remove(key, out var sameKey);
        if (sameKey.Writes > 1)
            _waitingKeys.Add(key, sameKey with { Writes = sameKey.Writes - 1 });
    }

    /// <summary>
    /// True if a write was applied after this time. A log that stands still, as without a leader, is no overload; its
    /// callers get the usual timeout, and no refusal.
    /// </summary>
    public bool HasMovedSince(Instant time) => _lastAppliedAt > time;

    /// <summary>Frees the room of a write that the node has applied or refused, if it has any.</summary>
    public void OnReply(RequestId id, bool isApplied, Instant now)
    {
        if (!_admitted.TryGetValue(id, out var write))
            return;
        if (!isApplied)
        {
            Free(write);
            return;
        }

        window.OnApplied(write.Value.Cost, now);
        while (write.List is not null)
            Free(_inOrder.First!);
        _lastAppliedAt = now;
        _silentSince = now;
    }

    public List<WaitingClient> Clients(Instant now) => _queue.Clients(now);

    private TimeSpan WaitAt(Instant now) =>
        _queue.MostUrgentTurn is { } turn ? (requestTimeout * QueuedWrite.TimeoutShare) - (turn - now) : TimeSpan.Zero;

    private bool HasRoom(Instant now)
    {
        if (_pace.DelayAt(now) is not null)
            return false;
        if (_admittedBytes <= WindowBytesAt(now))
            return true;
        return now - _silentSince >= WriteWindow.ProbeDelay(_lastCost, now - _inOrder.First!.Value.At);
    }

    private void Admit(Admitted write, PacedMoment moment)
    {
        _admittedBytes += write.Cost;
        _admitted.Add(write.Id, _inOrder.AddLast(write));
        _pace.OnAdmitted(write.Cost, moment);
        _silentSince = moment.Now;
        if (!write.IsInReserve)
            _lastCost = write.Cost;
    }

    private void Free(LinkedListNode<Admitted> write)
    {
        _inOrder.Remove(write);
        _admitted.Remove(write.Value.Id);
        _admittedBytes -= write.Value.Cost;
        _reserveBytes -= write.Value.IsInReserve ? write.Value.Cost : 0;
        Check.That(_admitted.Count > 0 || _admittedBytes == 0, "a window without writes is empty");
    }

    private readonly record struct Admitted(RequestId Id, long Cost, Instant At, bool IsInReserve);

    /// <summary>How many writes of a connection wait with one key, and in which of its two flows.</summary>
    private readonly record struct WaitingKey(int Writes, bool IsWithRemovals);
}

/// <summary>A moment, with the member's <see cref="AppliedStatus.BytesPerSecondMax"/>.</summary>
public readonly record struct PacedMoment(Instant Now, long? BytesPerSecondMax = null);

public sealed class QueuedWrite : QueuedCall
{
    /// <summary>A write may wait for this part of its timeout; by default, 0.4 s remain for its commit.</summary>
    public const double TimeoutShare = 15.0 / 16;

    public required Proposal Proposal { get; init; }

    /// <summary>A hash of the first key that the write changes, or of its lease's ID.</summary>
    public required uint KeyHash { get; init; }

    /// <summary>True if the write only deletes one key or revokes a lease, as the release of a lock does.</summary>
    public required bool IsRemoval { get; init; }
}
