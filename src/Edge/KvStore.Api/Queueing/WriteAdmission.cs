using KvStore.Node;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Passes commands to the node, and those of ordinary clients through the <see cref="WriteQueue"/>. A work item of the
/// thread pool releases the waiting writes, so that all whose turn has come meanwhile leave as a group. Thread-safe.
/// </summary>
internal sealed class WriteAdmission(IKvNode node, PendingCalls calls, ApiOptions options) : IThreadPoolWorkItem
{
    private readonly Lock _lock = new();
    private readonly ProposalGroups _proposals = new(node, calls, options.WaitingWork);
    private readonly WriteQueue _queue = new(
        new WriteWindow(options.WindowFloorBytes, options.Memory.WindowBytesMax),
        options.Memory.QueueBytesMax,
        options.RequestTimeout
    );

    // True while the work item is queued or runs. No write is admitted directly then, or it could overtake the group.
    private bool _isReleasing;

    private Task _paceTimer = Task.CompletedTask;

    public long WindowBytes
    {
        get
        {
            lock (_lock)
                return _queue.WindowBytesAt(options.Now);
        }
    }

    private PacedMoment Moment => new(options.Now, node.Applied.BytesPerSecondMax);

    /// <summary>The proposal must already be in <see cref="PendingCalls"/>, which gets any refusal.</summary>
    /// <returns>True if the command waits for its turn.</returns>
    public bool Propose(EtcdCall? call, in Proposal proposal, CommandKind kind, ReadOnlySpan<byte> request)
    {
        if (call is null || !TakesTurns(call, kind, request))
        {
            _proposals.Propose(proposal);
            return false;
        }

        var cost = WriteWindow.CostOf(proposal.Command.Length);
        bool isAdmitted;
        lock (_lock)
            isAdmitted = !_isReleasing && _queue.TryAdmit(proposal.Id, cost, Moment);
        if (isAdmitted)
            _proposals.Propose(proposal);
        else
            Enqueue(call, proposal, cost, WriteTarget.Of(kind, request));
        return !isAdmitted;
    }

    /// <summary>Call this when the node has applied or refused a command, even if no caller waits for it.</summary>
    public void OnReply(RequestId request, bool isApplied)
    {
        lock (_lock)
        {
            var now = options.Now;
            _queue.OnReply(request, isApplied, now);
            ScheduleRelease(now);
        }
    }

    /// <summary>Call this when a command's caller stops waiting.</summary>
    public void Withdraw(RequestId request)
    {
        lock (_lock)
            _queue.Withdraw(request);
    }

    /// <inheritdoc cref="WriteQueue.HasMovedSince"/>
    public bool HasMovedSince(Instant time)
    {
        lock (_lock)
            return _queue.HasMovedSince(time);
    }

    public void OnTick()
    {
        var voters = node.Status.Members.Count(static member => !member.IsLearner);
        lock (_lock)
        {
            _queue.Window.Voters = voters;
            _queue.Window.OnTick(node.IsApplying);
            ScheduleRelease(options.Now);
        }
    }

    public List<WaitingClient> Clients()
    {
        lock (_lock)
            return _queue.Clients(options.Now);
    }

    void IThreadPoolWorkItem.Execute()
    {
        try
        {
            Release();
        }
        catch (OutOfMemoryException)
        {
            // The member survives a full heap. The calls that were taken from the queue time out.
        }

        lock (_lock)
        {
            _isReleasing = false;
            ScheduleRelease(options.Now);
        }
    }

    /// <summary>
    /// False for the commands of operators and for compactions. Also false when the member removes a waiter that has
    /// left a lock's queue: nobody would retry that removal, and the waiter's key would block the lock.
    /// </summary>
    private static bool TakesTurns(EtcdCall call, CommandKind kind, ReadOnlySpan<byte> request) =>
        kind switch
        {
            CommandKind.Put or CommandKind.DeleteRange or CommandKind.LeaseGrant or CommandKind.LeaseRevoke => true,
            CommandKind.Txn => call.Outer is not EtcdCall { IsUndoing: true }
                && !CompactionCommands.Include(kind, request),
            _ => false,
        };

    private void Enqueue(EtcdCall call, in Proposal proposal, long cost, WriteTarget target)
    {
        var now = options.Now;
        var timeout = call.RemainingTime is { } left && left < options.RequestTimeout ? left : options.RequestTimeout;
        var write = new QueuedWrite
        {
            Proposal = proposal,
            Cost = cost,
            Since = now,
            LatestTurn = now + (timeout * QueuedWrite.TimeoutShare),
            RequestBytes = proposal.Command.Length,
            KeyHash = target.KeyHash,
            IsRemoval = target.IsRemoval,
        };
        var flow = call.Flow;
        calls.BeginWait(proposal.Id, now);
        lock (_lock)
        {
            _queue.Add(flow, write);
            ScheduleRelease(now);
        }

        while (Evict() is { } evicted)
            calls.Fail(evicted.Proposal.Id, Overload.SlowWrites.Error);
    }

    private QueuedWrite? Evict()
    {
        lock (_lock)
            return _queue.TryEvict(out var write) ? write : null;
    }

    // Call this under the lock.
    private void ScheduleRelease(Instant now)
    {
        if (_paceTimer.IsCompleted && _queue.PaceDelayAt(now) is { } delay)
            _ = ReleaseAfterAsync(delay);
        if (_isReleasing || !_queue.HasNext(now))
            return;
        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        _isReleasing = true;
    }

    /// <summary>
    /// Releases waiting writes when the pace allows them again. A timer is needed because the log may be empty by then,
    /// so that no reply would release them. Call this under the lock.
    /// </summary>
    private async Task ReleaseAfterAsync(TimeSpan delay)
    {
        // A timer counts whole milliseconds, and rounds down.
        _paceTimer = Task.Delay(delay + TimeSpan.FromMilliseconds(1), options.Time);
        await _paceTimer.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        lock (_lock)
            ScheduleRelease(options.Now);
    }

    private void Release()
    {
        var turns = NextTurns();
        var admitted = new List<Proposal>(turns.Count);
        foreach (var turn in turns.Where(static turn => !turn.IsLate))
        {
            // A write that has waited behind others gets a new timeout. Otherwise it could time out in the log, and its
            // caller would not know the outcome.
            if (calls.TryEndWait(turn.Proposal.Id, restartsTimeout: turn.WasBehindOthers))
                admitted.Add(turn.Proposal);
            else
                OnReply(turn.Proposal.Id, isApplied: false);
        }

        _proposals.ProposeGroup(admitted);
        foreach (var turn in turns.Where(static turn => turn.IsLate))
            calls.Fail(turn.Proposal.Id, Overload.SlowWrites.Error);
    }

    private List<Turn> NextTurns()
    {
        var turns = new List<Turn>();
        lock (_lock)
        {
            var moment = Moment;
            while (_queue.HasNext(moment.Now))
            {
                var write = _queue.TakeNext(moment, out var isLate);
                turns.Add(new Turn(write.Proposal, isLate, _queue.HasMovedSince(write.Since)));
            }
        }

        return turns;
    }

    private readonly record struct Turn(Proposal Proposal, bool IsLate, bool WasBehindOthers);
}
