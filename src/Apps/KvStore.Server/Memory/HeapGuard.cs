using System.Diagnostics;
using KvStore.Grpc.Server;

namespace KvStore.Server;

/// <summary>
/// Keeps a part of a limited heap free, because a lane cannot go on after one of its objects did not fit (ADR 0048).
/// The runtime collects large arrays only at the limit, and may then fail an allocation although other threads have
/// just freed memory. And the shares of the budget can add up to more than the heap. Any thread.
/// </summary>
/// <remarks>
/// A small heap is collected at once, while all threads stop. For a large one, that could cause an election. It is
/// collected in the background instead, and its free part is large enough for the time that this takes.
/// </remarks>
internal sealed class HeapGuard(long heapBytes, ClientMemory clients, ManagedHeap heap)
{
    /// <summary>A connection that holds less has only a few small calls. It is closed last.</summary>
    private const long QuietConnectionBytes = 128 << 10;

    /// <summary>After so many attempts at one array, the end of the member is near.</summary>
    private const int GentleAttemptsMax = 8;

    /// <summary>For other threads to end the calls of closed connections.</summary>
    private static readonly TimeSpan _freeingTime = TimeSpan.FromMilliseconds(50);

    /// <summary>For the lanes to free what they held for closed connections.</summary>
    private static readonly TimeSpan _closingPeriod = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private long _collectAbove = heapBytes / 16 * 11;
    private TimeSpan _lastCompactionTime;
    private long _rounds;
    private long _closedAt;
    private long? _collectionBeforeBackground;

    private bool IsLarge => heapBytes > ManagedHeap.StoppedBytesMax;

    /// <summary>The rest of the heap is for garbage, and for the collector's own tables.</summary>
    private long LiveBytesMax => heapBytes / 16 * 13;

    /// <summary>
    /// How much connections must give back, those that are closing included. A flood always must. A few ordinary
    /// clients must only if that is enough, and not again at once: the excess may be a deletion, the log or events.
    /// </summary>
    public static long BytesToFree(long heapBytes, long excess, long clientBytes, TimeSpan sinceClosing) =>
        clientBytes >= heapBytes / 16 || (clientBytes >= excess && sinceClosing >= _closingPeriod) ? 2 * excess : 0;

    /// <summary>
    /// Collects if the heap is getting full. If that frees too little, may close the connections that hold most. The
    /// caller then waits for their memory, or it would take the rest of the heap meanwhile.
    /// </summary>
    public void BeforeAllocation(int bytes)
    {
        if (!IsDue(bytes))
            return;
        long excess;
        lock (_lock)
        {
            if (!IsDue(bytes))
                return;
            if (IsLarge)
            {
                _collectionBeforeBackground ??= heap.LastCollection;
                Volatile.Write(ref _collectAbove, NextThreshold(heap.UsedBytes + bytes));
                heap.CollectInBackground();
                return;
            }

            heap.Collect();
            var live = heap.UsedBytes + bytes;
            // Small objects cannot use the gaps between large arrays.
            if (live + heap.FragmentedBytes > LiveBytesMax)
                Compact();
            Volatile.Write(ref _collectAbove, NextThreshold(live));
            excess = live - LiveBytesMax;
        }

        if (!CloseConnections(excess))
            return;
        lock (_lock)
        {
            Volatile.Write(ref _collectAbove, LiveBytesMax);
            Thread.Sleep(_freeingTime);
        }
    }

    /// <summary>
    /// Call this with each tick. After a collection in the background, it may close the connections that hold most.
    /// </summary>
    public void OnTick()
    {
        if (!_lock.TryEnter())
            return;
        bool isCollected;
        try
        {
            isCollected = _collectionBeforeBackground is { } before && heap.LastCollection != before;
            if (isCollected)
                _collectionBeforeBackground = null;
            Volatile.Write(ref _collectAbove, Math.Min(_collectAbove, NextThreshold(heap.UsedBytes)));
        }
        finally
        {
            _lock.Exit();
        }

        if (isCollected)
            CloseConnections(heap.UsedBytes - LiveBytesMax);
    }

    /// <summary>
    /// Compacts a small heap if the runtime holds more than its share. What a large one may borrow does not matter.
    /// </summary>
    public void GiveBackBorrowed()
    {
        if (IsLarge || !_lock.TryEnter())
            return;
        try
        {
            if (heap.CommittedBytes > heapBytes)
                Compact();
        }
        finally
        {
            _lock.Exit();
        }
    }

    /// <summary>The last resort. The first attempt closes nothing, because garbage may be the only cause.</summary>
    public bool TryMakeRoom(int bytes, int attempt)
    {
        if (bytes > heapBytes / 2)
            return false;
        var rounds = Volatile.Read(ref _rounds);
        clients.Close(
            (attempt - 1) * Math.Max(bytes, heapBytes / 32),
            attempt <= GentleAttemptsMax ? QuietConnectionBytes : 0
        );
        clients.Trim();
        // A collection stops all threads. So callers share one, and the member runs for at least as long before the
        // next.
        lock (_lock)
        {
            if (_rounds != rounds)
                return true;
            if (attempt > 1)
                Thread.Sleep(_lastCompactionTime > _freeingTime ? _lastCompactionTime : _freeingTime);
            // The runtime has just collected, and does so with each attempt. An election is only better than the end of
            // the member.
            if (!IsLarge || attempt > GentleAttemptsMax)
                Compact();
            _rounds++;
        }

        return true;
    }

    /// <summary>True if connections are about to give back memory.</summary>
    private bool CloseConnections(long excess)
    {
        var sinceClosing = Stopwatch.GetElapsedTime(Volatile.Read(ref _closedAt));
        var wanted = BytesToFree(heapBytes, excess, clients.HeldBytes + clients.LargeBytes(), sinceClosing);
        if (wanted <= 0)
            return false;
        var closing = clients.ClosingBytes();
        if (clients.Close(wanted - closing, QuietConnectionBytes))
            Volatile.Write(ref _closedAt, Stopwatch.GetTimestamp());
        else if (closing < wanted)
            return false;
        clients.Trim();
        return true;
    }

    /// <summary>Under the lock.</summary>
    private void Compact()
    {
        _lastCompactionTime = heap.Compact();
        _rounds++;
    }

    private bool IsDue(int bytes) => heap.UsedBytes + bytes > Volatile.Read(ref _collectAbove);

    /// <summary>A heap that stays full must not be collected for each array.</summary>
    private long NextThreshold(long usedBytes) =>
        Math.Max(heapBytes / 16 * 11, usedBytes + ((heapBytes - usedBytes) / 4));
}
