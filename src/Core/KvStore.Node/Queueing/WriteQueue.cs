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
/// </remarks>
public sealed class WriteQueue(WriteWindow window, long memoryBytesMax)
{
    /// <summary>
    /// Writes that a link or a former leader has lost get no reply. So a full window that has been silent this long,
    /// or for its target latency, admits one more write, whose reply frees the room of the lost writes.
    /// </summary>
    public static TimeSpan ProbeIntervalMin { get; } = TimeSpan.FromMilliseconds(500);

    private readonly FairQueue<QueuedWrite> _queue = new(memoryBytesMax);
    private readonly Dictionary<RequestId, (QueuedWrite Write, Flow Flow)> _waiting = [];
    private readonly Dictionary<(Flow Flow, uint KeyHash), int> _waitingKeys = [];
    private readonly LinkedList<Admitted> _inOrder = [];
    private readonly Dictionary<RequestId, LinkedListNode<Admitted>> _admitted = [];
    private readonly WritePace _pace = new();
    private long _admittedBytes;
    private Instant _silentSince;
    private Instant? _lastAppliedAt;

    // When the oldest admitted write became the oldest.
    private Instant _oldestSince;

    public WriteWindow Window => window;

    /// <summary>Admits a write without a wait. False if the caller must <see cref="Add"/> it.</summary>
    public bool TryAdmit(RequestId id, long cost, int requestBytes, LogProgress log)
    {
        if (_queue.Count > 0 || !HasRoom(log.Now))
            return false;
        Admit(id, cost, requestBytes, log, hasWaited: false);
        return true;
    }

    /// <summary>
    /// Queues a write. A removal passes the other writes of its connection, unless one with its key waits: a lock's
    /// key that was written after its removal would block the lock.
    /// </summary>
    public void Add(Flow flow, QueuedWrite write)
    {
        var key = (flow, write.KeyHash);
        var sameKey = _waitingKeys.GetValueOrDefault(key);
        _queue.Add(flow with { IsForRemovals = write.IsRemoval && sameKey == 0 }, write);
        _waiting.Add(write.Proposal.Id, (write, flow));
        _waitingKeys[key] = sameKey + 1;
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
    public bool HasNext(Instant now) => _queue.Count > 0 && HasRoom(now);

    /// <summary>How long the <see cref="WritePace"/> still holds back the waiting writes, or null.</summary>
    public TimeSpan? PaceDelayAt(Instant now) => _queue.Count > 0 ? _pace.DelayAt(now) : null;

    /// <summary>Removes the next write from the queue, and admits it unless it is late.</summary>
    public QueuedWrite TakeNext(LogProgress log, out bool isLate)
    {
        Check.That(HasNext(log.Now), "a write waits, and the window has room");
        var write = _queue.Take(log.Now, out isLate);
        Withdraw(write.Proposal.Id);
        isLate &= HasMovedSince(write.Since);
        if (!isLate)
            Admit(write.Proposal.Id, write.Cost, write.RequestBytes, log, hasWaited: true);
        return write;
    }

    /// <summary>Removes a write from the queue, if it waits there.</summary>
    public void Withdraw(RequestId id)
    {
        if (!_waiting.Remove(id, out var waiting))
            return;
        _queue.Remove(waiting.Write);
        var key = (waiting.Flow, waiting.Write.KeyHash);
        if (--_waitingKeys[key] == 0)
            _waitingKeys.Remove(key);
    }

    /// <summary>
    /// True if a write was applied after this time. A log that stands still, as without a leader, is no overload; its
    /// callers get the usual timeout, and no refusal.
    /// </summary>
    public bool HasMovedSince(Instant time) => _lastAppliedAt > time;

    public bool IsAdmitted(RequestId id) => _admitted.ContainsKey(id);

    public void OnRefused(RequestId id) => Free(_admitted[id]);

    public void OnApplied(RequestId id, LogProgress log, int members)
    {
        var node = _admitted[id];
        var write = node.Value;
        var unfinishedBytes = _admittedBytes;
        while (node.List is not null)
            Free(_inOrder.First!);
        var took = log.Now - write.At.Now;
        // The oldest write may be one that a former leader has lost.
        var silence = TimeSpans.Min(log.Now - _oldestSince, took);
        _lastAppliedAt = log.Now;
        _silentSince = log.Now;
        _oldestSince = log.Now;
        // The applied bytes lack the cost of the keys in ranges, which the member knows only for its own writes.
        var clusterBytes = Math.Max(log.AppliedBytes - write.At.AppliedBytes, write.OwnBytes);
        // Later writes may have shared this write's batch, and made it slower.
        var ownBatchBytes = Math.Min(Math.Max(write.OwnBytes, unfinishedBytes), clusterBytes);
        // After a stall, replies come all at once, which would look like a rate above that of the admissions.
        var ownTime = TimeSpan.FromTicks(Math.Max((log.Now - write.OwnSince).Ticks, write.OldestAge.Ticks));
        var sample = new WriteSample(
            write.Cost,
            took,
            silence,
            write.OwnBytes,
            ownTime,
            ownBatchBytes,
            clusterBytes,
            members
        )
        {
            HasWaited = write.HasWaited,
        };
        window.Update(sample, log.Now);
    }

    public List<WaitingClient> Clients(Instant now) => _queue.Clients(now);

    private bool HasRoom(Instant now)
    {
        if (_pace.DelayAt(now) is not null)
            return false;
        var silence = now - _silentSince;
        return _admittedBytes < window.BytesAt(now) || (silence >= ProbeIntervalMin && silence >= window.Target);
    }

    private void Admit(RequestId id, long cost, int requestBytes, LogProgress log, bool hasWaited)
    {
        if (_admitted.Count == 0)
            _oldestSince = log.Now;
        var oldestAge = log.Now - (_inOrder.First?.Value.At ?? log).Now;
        _admittedBytes += cost;
        var write = new Admitted(id, cost, log, _admittedBytes, _oldestSince, oldestAge, hasWaited);
        _admitted.Add(id, _inOrder.AddLast(write));
        // The keys in a write's ranges are not paced. Reading them stores nothing, and deleting them stores less than
        // their puts did.
        _pace.OnAdmitted(WriteCost.OfEntry(requestBytes), log);
        _silentSince = log.Now;
    }

    private void Free(LinkedListNode<Admitted> write)
    {
        _inOrder.Remove(write);
        _admitted.Remove(write.Value.Id);
        _admittedBytes -= write.Value.Cost;
        Check.That(_admitted.Count > 0 || _admittedBytes == 0, "a window without writes is empty");
    }

    /// <summary>An unfinished write, with the state of the window at its admission.</summary>
    private readonly record struct Admitted(
        RequestId Id,
        long Cost,
        LogProgress At,
        long OwnBytes,
        Instant OwnSince,
        TimeSpan OldestAge,
        bool HasWaited
    );
}

/// <summary>
/// A moment, with the member's <see cref="AppliedStatus.CostBytes"/> and <see cref="AppliedStatus.BytesPerSecondMax"/>.
/// </summary>
public readonly record struct LogProgress(Instant Now, long AppliedBytes, long? BytesPerSecondMax = null);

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
