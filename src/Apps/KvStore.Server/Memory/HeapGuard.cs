using System.Diagnostics;
using KvStore.Grpc.Server;

namespace KvStore.Server;

/// <summary>
/// Keeps part of a limited heap free, because a node thread cannot survive a failed allocation (ADR 0048). The runtime
/// collects large arrays only at the heap limit, and may then fail an allocation although other threads have just freed
/// memory. The memory budget's shares can also add up to more than the heap. Thread-safe. See RECLAIMING.md.
/// </summary>
/// <remarks>
/// A small heap gets a blocking collection. A large one is collected in the background, because a pause could cause an
/// election; it has enough free space to last until that collection ends.
/// </remarks>
internal sealed class HeapGuard(long heapBytes, ClientMemory clients, ManagedHeap heap)
{
    /// <summary>A connection that holds less than this has only a few small calls, and is closed last.</summary>
    private const long QuietConnectionBytes = 128 << 10;

    /// <summary>
    /// After more than this many failed attempts to allocate one array, even connections that hold little memory are
    /// closed, and even a large heap is compacted.
    /// </summary>
    private const int GentleAttemptsMax = 8;

    /// <summary>The time that other threads get to end the calls of closed connections.</summary>
    private static readonly TimeSpan _freeingTime = TimeSpan.FromMilliseconds(50);

    /// <summary>The time that the node's threads get to free what they held for closed connections.</summary>
    private static readonly TimeSpan _closingPeriod = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private long _collectAbove = heapBytes / 16 * 11;
    private long _committedAfterCompaction;
    private TimeSpan _lastCompactionTime;
    private long _rounds;
    private long _closedAt;
    private long? _collectionBeforeBackground;

    private bool IsLarge => heapBytes > ManagedHeap.StoppedBytesMax;

    /// <summary>The limit for live objects. The rest of the heap is for garbage and the collector's tables.</summary>
    private long LiveBytesMax => heapBytes / 16 * 13;

    /// <summary>
    /// Whether a small heap has committed more than its share. The runtime keeps regions that small objects have left,
    /// and counts them toward its limit. So it may refuse a large array although most of the heap is free.
    /// </summary>
    private bool IsOvercommitted => !IsLarge && heap.CommittedBytes > CommittedBytesMax;

    /// <summary>Memory that one compaction could not release must not cause the next compaction.</summary>
    private long CommittedBytesMax =>
        Math.Max(heapBytes, Volatile.Read(ref _committedAfterCompaction) + (heapBytes / 32));

    /// <summary>
    /// How many bytes to free by closing connections, including those already closing. Given an excess, connections are
    /// always closed if clients hold 1/16 of the heap. Otherwise they are closed only if clients hold at least the
    /// excess, and at most once a second, because a deletion, the log or watch events may have caused the excess.
    /// </summary>
    public static long BytesToFree(long heapBytes, long excess, long clientBytes, TimeSpan sinceClosing) =>
        clientBytes >= heapBytes / 16 || (clientBytes >= excess && sinceClosing >= _closingPeriod) ? 2 * excess : 0;

    /// <summary>
    /// Collects garbage if the heap is getting full. If that frees too little, it may close the connections that hold
    /// the most memory. The calling thread then waits for that memory to be freed, so that it does not fill the heap
    /// meanwhile.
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

            CollectSmallHeap(bytes);
            var live = heap.UsedBytes + bytes;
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
    /// Lowers the thresholds as the heap shrinks. After a background collection has ended, this may close the
    /// connections that hold the most memory.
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
            if (CommittedBytesMax > heapBytes)
                Volatile.Write(ref _committedAfterCompaction, Math.Min(_committedAfterCompaction, heap.CommittedBytes));
        }
        finally
        {
            _lock.Exit();
        }

        if (isCollected)
            CloseConnections(heap.UsedBytes - LiveBytesMax);
    }

    /// <summary>
    /// Compacts a small heap that has grown beyond its share of the memory budget. A large heap is left alone, because
    /// its excess is negligible.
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

    /// <summary>
    /// The last resort after a failed allocation. The first attempt closes no connections, because garbage may be the
    /// only cause.
    /// </summary>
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
        // A collection stops all threads. So concurrent callers share one collection, and each attempt after the
        // first waits at least as long as the last compaction took.
        lock (_lock)
        {
            if (_rounds != rounds)
                return true;
            if (attempt > 1)
                Thread.Sleep(_lastCompactionTime > _freeingTime ? _lastCompactionTime : _freeingTime);
            // The runtime collects with each attempt anyway. Compacting a large heap may cost an election, so do it
            // only if the member would otherwise run out of memory.
            if (!IsLarge || attempt > GentleAttemptsMax)
                Compact();
            _rounds++;
        }

        return true;
    }

    /// <summary>True if closing connections are about to free memory.</summary>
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

    /// <summary>Collects garbage, and compacts if that cannot make room. The caller must hold the lock.</summary>
    private void CollectSmallHeap(int bytes)
    {
        if (!IsOvercommitted)
            heap.Collect();
        // Fragmentation counts, because small objects cannot use the gaps between large arrays.
        if (IsOvercommitted || heap.UsedBytes + bytes + heap.FragmentedBytes > LiveBytesMax)
            Compact();
    }

    /// <summary>Compacts the heap, and records how long that took. The caller must hold the lock.</summary>
    private void Compact()
    {
        _lastCompactionTime = heap.Compact();
        Volatile.Write(ref _committedAfterCompaction, heap.CommittedBytes);
        _rounds++;
    }

    private bool IsDue(int bytes) => heap.UsedBytes + bytes > Volatile.Read(ref _collectAbove) || IsOvercommitted;

    /// <summary>
    /// The heap use that triggers the next collection. It rises with use, so that a full heap is not collected at each
    /// allocation.
    /// </summary>
    private long NextThreshold(long usedBytes) =>
        Math.Max(heapBytes / 16 * 11, usedBytes + ((heapBytes - usedBytes) / 4));
}
