using Microsoft.AspNetCore.Http;

namespace KvStore.Grpc.Server;

/// <summary>
/// A weighted semaphore that evicts slow holders. One instance limits the memory of large answers that wait for their
/// clients, who could otherwise use up all memory by not reading. Small answers fit into the connection's buffer, and
/// are not counted. <see cref="RequestBudget"/> and <see cref="StreamSlots"/> use this type for requests and for
/// streams. Any thread.
/// </summary>
/// <remarks>
/// An answer that does not fit waits. Three rules keep a slow client from making others fail (ADR 0063):
/// 1. A connection that holds as much memory as is free must wait for its own answers, leaving room for others.
/// 2. A connection that holds nothing skips the queue if its answer fits.
/// 3. If a call of another connection waits for about a second, slow answers are evicted until that call fits.
/// </remarks>
public sealed class SharedBudget
{
    /// <summary>
    /// The budget is a quarter of the heap. Building the answers needs as much again, and the garbage collector needs
    /// free memory.
    /// </summary>
    private const int HeapShare = 4;

    /// <summary>Memory is spare while at most a quarter of the budget is held.</summary>
    private const int SpareShare = 4;

    private static readonly TimeSpan _checkInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long a call waits for memory before slow answers are evicted for it. This time, plus the wait for the next
    /// periodic check, plus <see cref="UnreadAnswer"/>'s two seconds of stream resets, stays within etcdctl's 5 s
    /// timeout.
    /// </summary>
    private static readonly TimeSpan _waitBeforeEviction = _checkInterval / 2;

    private readonly Lock _lock = new();
    private readonly TimeProvider _time;
    private readonly long _bytesMax;
    private readonly LinkedList<Waiter> _waiting = [];
    private readonly HashSet<BudgetHold> _held = [];
    private readonly Dictionary<string, long> _connectionBytes = new(StringComparer.Ordinal);
    private ITimer? _checkTimer;
    private bool _isCheckScheduled;
    private long _heldBytes;

    public SharedBudget(long bytesMax, TimeProvider time)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(bytesMax, 1);
        _bytesMax = bytesMax;
        _time = time;
    }

    /// <summary>
    /// While other answers wait for memory, a call ends if its client reads nothing for this long. Even slow networks
    /// transfer some bytes within a second.
    /// </summary>
    public static TimeSpan StallMax { get; } = TimeSpan.FromSeconds(5);

    /// <summary>An answer counts as slow once it has waited this long for its client.</summary>
    public static TimeSpan SlowAfter { get; } = TimeSpan.FromSeconds(2);

    /// <summary>Called when a call times out waiting for memory. Must be quick.</summary>
    public Action? OnRefused { get; init; }

    /// <summary>Called once for each call that is ended because its client is stalled or slow. Must be quick.</summary>
    public Action? OnEnded { get; init; }

    public long HeldBytes => Volatile.Read(ref _heldBytes);

    /// <summary>Whether the budget is used up. Answers that cannot be refused may even exceed it.</summary>
    public bool IsUsedUp => Volatile.Read(ref _heldBytes) >= _bytesMax;

    /// <summary>
    /// The memory left for answers to Raft commands. These answers cannot wait, so they may use up to twice the budget.
    /// </summary>
    internal long CommandBytesFree => Math.Max((2 * Math.Min(_bytesMax, long.MaxValue / 2)) - HeldBytes, 0);

    public int Waiting
    {
        get
        {
            lock (_lock)
                return _waiting.Count;
        }
    }

    /// <summary>A budget for the whole process, from the memory that the runtime may use.</summary>
    public static SharedBudget OfProcess(TimeProvider time) =>
        new(Math.Max(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / HeapShare, 1), time);

    /// <summary>
    /// Writes the answer to a plain HTTP request. A large answer is counted until the client has read it.
    /// </summary>
    public async Task WriteAsync(HttpContext http, ReadOnlyMemory<byte> body)
    {
        var held = body.Length > AnswerChunks.Bytes ? Take(body.Length, Holder.Of(http)) : null;
        try
        {
            await AnswerChunks
                .WriteAsync(http.Response.BodyWriter, body, held, http.RequestAborted)
                .ConfigureAwait(false);
        }
        finally
        {
            if (held is not null)
                GiveBack(held);
        }
    }

    /// <summary>Counts an answer that already exists, even if it exceeds the budget.</summary>
    internal BudgetHold Take(long bytes, Holder holder)
    {
        lock (_lock)
        {
            if (!Fits(bytes))
                ScheduleCheck();
            return Add(bytes, holder);
        }
    }

    /// <summary>Charges an answer to the budget. Null if the answer has to wait for memory.</summary>
    internal BudgetHold? TryTake(long bytes, Holder holder)
    {
        lock (_lock)
            return !HasItsShare(holder) && MayEnter(bytes, holder, othersWait: _waiting.Count > 0)
                ? Add(bytes, holder)
                : null;
    }

    /// <summary>Null if the wait for memory takes longer than <paramref name="limit"/>.</summary>
    internal async ValueTask<BudgetHold?> TakeAsync(
        long bytes,
        Holder holder,
        TimeSpan limit,
        CancellationToken cancellationToken
    )
    {
        var waiter = new Waiter(bytes, holder, _time.GetTimestamp());
        lock (_lock)
        {
            _waiting.AddLast(waiter.Node);
            Admit();
            if (_waiting.Count > 0)
                ScheduleCheck();
        }

        try
        {
            return await waiter.Granted.Task.WaitAsync(limit, _time, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            var taken = Leave(waiter);
            if (taken is null)
                OnRefused?.Invoke();
            return taken;
        }
        catch (OperationCanceledException)
        {
            if (Leave(waiter) is { } taken)
                GiveBack(taken);
            throw;
        }
    }

    /// <summary>Corrects the charged size of an answer when its real size becomes known.</summary>
    internal void Resize(BudgetHold answer, long bytes)
    {
        lock (_lock)
        {
            Count(answer, Counted(bytes));
            Admit();
        }
    }

    /// <summary>
    /// Enlarges an answer that only gets cheaper by it. False unless most of the budget stays free, so that such
    /// answers leave room for a crowd of others, however slow their clients are.
    /// </summary>
    internal bool TryGrowIntoSpare(BudgetHold answer, long bytes)
    {
        lock (_lock)
        {
            if (_waiting.Count > 0 || _heldBytes - answer.Bytes + bytes > _bytesMax / SpareShare)
                return false;
            Count(answer, bytes);
            return true;
        }
    }

    internal void GiveBack(BudgetHold answer)
    {
        lock (_lock)
        {
            if (!_held.Remove(answer))
                return;
            Count(answer, 0);
            Admit();
        }
    }

    /// <summary>Removes a waiter from the queue. Returns its memory if that was granted meanwhile.</summary>
    private BudgetHold? Leave(Waiter waiter)
    {
        lock (_lock)
        {
            if (waiter.Node.List is null)
                return waiter.Granted.Task.Result;
            _waiting.Remove(waiter.Node);
            Admit();
            return null;
        }
    }

    private bool Fits(long bytes) => _heldBytes + Counted(bytes) <= _bytesMax;

    // A huge answer counts as at most three quarters of the budget, so that others can continue. Its client may need a
    // minute to read it.
    private long Counted(long bytes) => Math.Min(bytes, _bytesMax - (_bytesMax / 4));

    private bool HasItsShare(Holder holder) =>
        holder.Connection is { } connection
        && _connectionBytes.TryGetValue(connection, out var bytes)
        && bytes >= _bytesMax - _heldBytes;

    private bool MayEnter(long bytes, Holder holder, bool othersWait) =>
        Fits(bytes)
        && (!othersWait || (holder.Connection is { } connection && !_connectionBytes.ContainsKey(connection)));

    private BudgetHold Add(long bytes, Holder holder)
    {
        var answer = new BudgetHold(holder, _time);
        _held.Add(answer);
        Count(answer, Counted(bytes));
        return answer;
    }

    private void Count(BudgetHold answer, long bytes)
    {
        // Cap what one answer counts against its connection's quota: behind a proxy, other clients share that
        // connection, and one huge answer must not block them.
        var shareMax = Math.Max(_bytesMax / 8, 1);
        var more = Math.Min(bytes, shareMax) - Math.Min(answer.Bytes, shareMax);
        _heldBytes += bytes - answer.Bytes;
        answer.Bytes = bytes;
        if (answer.Holder.Connection is not { } connection)
            return;
        var connectionBytes = _connectionBytes.GetValueOrDefault(connection) + more;
        _connectionBytes[connection] = connectionBytes;
        if (connectionBytes == 0)
            _connectionBytes.Remove(connection);
    }

    private void Admit()
    {
        var othersWait = false;
        var next = _waiting.First;
        while (next is { Value: var waiter })
        {
            next = next.Next;
            if (HasItsShare(waiter.Holder))
                continue;
            if (!MayEnter(waiter.Bytes, waiter.Holder, othersWait))
            {
                // Later calls queue behind this waiting call, unless its own connection has a slow answer: nothing is
                // evicted for such a call.
                othersWait =
                    othersWait
                    || !SlowAnswers().Any(answer => Equals(answer.Holder.Connection, waiter.Holder.Connection));
                continue;
            }

            _waiting.Remove(waiter.Node);
            waiter.Granted.SetResult(Add(waiter.Bytes, waiter.Holder));
        }
    }

    // A running timer is not restarted, or it would never fire under load.
    private void ScheduleCheck()
    {
        if (_isCheckScheduled)
            return;
        _isCheckScheduled = true;
        _checkTimer ??= _time.CreateTimer(
            static budget => ((SharedBudget)budget!).EvictSlow(),
            this,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan
        );
        _checkTimer.Change(_checkInterval, Timeout.InfiniteTimeSpan);
    }

    private void EvictSlow()
    {
        var ended = 0;
        lock (_lock)
        {
            _isCheckScheduled = false;
            if (_waiting.Count == 0 && _heldBytes <= _bytesMax)
                return;
            // Evict under the lock, which every call takes before it ends. Otherwise the call could end first, and the
            // abort would hit another request, because Kestrel reuses request objects.
            foreach (var answer in AnswersToEvict())
            {
                ended += answer.IsGivenUp ? 0 : 1;
                answer.GiveUp();
            }

            Admit();
            ScheduleCheck();
        }

        for (; ended > 0; ended--)
            OnEnded?.Invoke();
    }

    /// <summary>
    /// Selects all stalled answers, and enough slow ones to make room for the waiting calls. Among answers of equal
    /// size and stall, the one that has waited least goes first, so that older answers finish even under constant
    /// overload.
    /// </summary>
    private List<BudgetHold> AnswersToEvict()
    {
        var ended = _held.Where(static answer => answer.IsGivenUp || answer.Stall >= StallMax).ToList();
        var slow = SlowAnswers().ToList();
        var slowConnections = slow.Select(static answer => answer.Holder.Connection).ToHashSet();
        var wanted = _waiting
            .Where(waiter =>
                _time.GetElapsedTime(waiter.Since) >= _waitBeforeEviction
                && !slowConnections.Contains(waiter.Holder.Connection)
            )
            .DistinctBy(static waiter => waiter.Holder.Connection)
            .Sum(waiter => Counted(waiter.Bytes));
        var free = _bytesMax - _heldBytes + ended.Sum(static answer => answer.Bytes);
        var order = slow.Except(ended)
            .OrderByDescending(static answer => (answer.Bytes, answer.Stall >= SlowAfter, -answer.Lag))
            .ToList();
        for (var i = 0; i < order.Count && wanted > Math.Max(free, 0); i++)
        {
            ended.Add(order[i]);
            free += order[i].Bytes;
        }
        return ended;
    }

    private IEnumerable<BudgetHold> SlowAnswers() =>
        _held.Where(answer => answer.Holder.Connection is not null && answer.Lag >= SlowAfter);

    private sealed class Waiter
    {
        public Waiter(long bytes, Holder holder, long since)
        {
            Bytes = bytes;
            Holder = holder;
            Since = since;
            Node = new LinkedListNode<Waiter>(this);
        }

        public long Bytes { get; }

        public Holder Holder { get; }

        public long Since { get; }

        public LinkedListNode<Waiter> Node { get; }

        public TaskCompletionSource<BudgetHold> Granted { get; } =
            new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
