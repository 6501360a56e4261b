using System.Diagnostics;
using System.Runtime.InteropServices;

namespace KvStore.Platform.Linux;

/// <summary>
/// A bounded queue whose messages one thread at a time handles, in batches of all that wait, up to a limit. A sender
/// claims a numbered slot, writes the message, and publishes it through the slot's number (Vyukov's bounded queue).
/// This needs no lock or allocation, and keeps each sender's order.
/// </summary>
/// <remarks>
/// An idle lane's thread spins shortly, marks the lane as parked, and sleeps. Posting to a busy lane needs no system
/// call. The first sender to a parked lane takes it by clearing the mark. It then either handles a batch itself and
/// parks the lane again, or wakes the lane's thread (ADR 0017). Two full memory fences prevent a missed message: the
/// lane's thread marks and then checks for messages; a sender publishes and then checks the mark.
/// </remarks>
internal sealed class ThreadLane<TMessage> : ILane<TMessage>, IThreadLane
{
    /// <summary>
    /// About 2 µs (measured). Waking a parked lane costs the sender 5 µs and delays the message by 13 µs; posting to a
    /// busy lane costs 0.1 µs. Longer spinning would take processor time from the other lanes of a small machine.
    /// </summary>
    private const int SpinsBeforeParking = 60;

    /// <summary>
    /// After this many batches of one message in a row, the lane assumes that it has a single sender. With four
    /// clients, about every third batch has one message by chance. Running these on the caller's thread cost 20 % more
    /// processor time per put (measured).
    /// </summary>
    private const int LoneBatchesMin = 16;

    /// <summary>
    /// For a lane that any thread may run: the most brief batches that a sender handles itself in a row. With many
    /// clients, a new message often arrives during a batch. Together with <see cref="LongRunsMin"/>, this cuts the
    /// thread wake-ups per 1,000 range requests from 30 to 2 (measured).
    /// </summary>
    private const int BatchesHereMax = 5;

    /// <summary>
    /// After this many long batches in a row, senders stop running a lane that any thread may run. Its work is always
    /// short, so a single long batch usually means that the thread was preempted.
    /// </summary>
    private const int LongRunsMin = 2;

    /// <summary>
    /// Slots are allocated on demand, in chunks of this size. Allocated at once, they would be 10 MB of large objects
    /// for all lanes, causing a full collection during the start and being scanned in each later one.
    /// </summary>
    private const int ChunkSlots = 512;

    private readonly Slot[]?[] _chunks;
    private readonly int _slots;
    private readonly int _capacity;
    private readonly TMessage[] _batch;
    private readonly ILaneHandler<TMessage> _handler;
    private readonly LaneRunPolicy _policy;
    private readonly long _briefRun;
    private readonly Action<string, Exception> _onFatal;
    private readonly WakeSignal _wake = new();
    private readonly Thread _thread;

    private LanePositions _at;
    private int _longRuns;
    private int _loneBatches;
    private volatile bool _stopping;
    private volatile bool _isBroken;

    public ThreadLane(
        string name,
        int capacity,
        int batchMax,
        ILaneHandler<TMessage> handler,
        LaneRunPolicy policy,
        TimeSpan briefRun,
        Action<string, Exception> onFatal
    )
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(capacity);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(batchMax);
        _slots = (int)System.Numerics.BitOperations.RoundUpToPowerOf2((uint)Math.Max(capacity, 2));
        _chunks = new Slot[]?[(_slots + ChunkSlots - 1) / ChunkSlots];
        _capacity = capacity;
        _batch = new TMessage[Math.Min(batchMax, _slots)];
        _handler = handler;
        _policy = policy;
        _briefRun = (long)(briefRun.TotalSeconds * Stopwatch.Frequency);
        _onFatal = onFatal;
        _thread = new Thread(Run) { Name = name, IsBackground = true };
    }

    public bool TryPost(TMessage message, PostingThread poster)
    {
        while (!_stopping)
        {
            var position = Volatile.Read(ref _at.Tail);
            if (position - Volatile.Read(ref _at.Head) >= _capacity)
                return false;
            ref var slot = ref SlotAt(position);
            if (
                Volatile.Read(ref slot.Sequence) != LapOf(position)
                || Interlocked.CompareExchange(ref _at.Tail, position + 1, position) != position
            )
                continue;
            slot.Message = message;
            Volatile.Write(ref slot.Sequence, LapOf(position) + 1);
            if (TryTakeFromParked())
                RunOrWake(poster);
            return true;
        }

        return false;
    }

    public void Start() => _thread.Start();

    public void BeginStop()
    {
        _stopping = true;
        if (TryTakeFromParked())
            Wake();
    }

    public void Dispose()
    {
        if (_thread.IsAlive && _thread != Thread.CurrentThread)
            _thread.Join();
    }

    public void Wake() => _wake.Set();

    public void RunHere(IThreadLane? own)
    {
        try
        {
            var left = _policy == LaneRunPolicy.AnyPoster ? BatchesHereMax : 1;
            do HandleBatch();
            while (--left > 0 && _longRuns == 0 && HasNext && own is not { HasNext: true });
        }
        catch (Exception exception)
        {
            Break(exception);
            Wake();
            return;
        }

        Interlocked.Exchange(ref _at.Parking, 1);
        // Check again after parking, so that no message is missed, as in WaitForMessages. New messages are left to the
        // lane's own thread.
        if ((HasNext || _stopping) && Interlocked.Exchange(ref _at.Parking, 0) != 0)
            Wake();
    }

    /// <summary>
    /// Whether the lane was parked and now belongs to the caller, which must run it or wake its thread.
    /// </summary>
    private bool TryTakeFromParked()
    {
        Interlocked.MemoryBarrier();
        return _at.Parking != 0 && Interlocked.Exchange(ref _at.Parking, 0) != 0;
    }

    private void RunOrWake(PostingThread poster)
    {
        if (!MayRunOnPoster || !LaneRuns.OfThisThread.TryAdd(this, _policy, poster))
            Wake();
    }

    private bool MayRunOnPoster =>
        _policy switch
        {
            LaneRunPolicy.AnyPoster => _longRuns < LongRunsMin,
            LaneRunPolicy.LoneCallers => _longRuns == 0 && _loneBatches >= LoneBatchesMin,
            _ => _longRuns == 0,
        };

    private void Run()
    {
        var runs = LaneRuns.OfThisThread;
        runs.BelongTo(this);
        try
        {
            while (!_isBroken)
            {
                if (HandleBatch())
                {
                    runs.RunTaken(this);
                }
                else if (_stopping && IsEmpty)
                {
                    return;
                }
                else
                {
                    WaitForMessages();
                }
            }
        }
        catch (Exception exception)
        {
            Break(exception);
        }
    }

    private bool HandleBatch()
    {
        var count = Take();
        if (count == 0)
            return false;
        var begin = Stopwatch.GetTimestamp();
        _handler.Handle(_batch.AsSpan(0, count));
        _longRuns = Stopwatch.GetTimestamp() - begin > _briefRun ? Math.Min(_longRuns + 1, LongRunsMin) : 0;
        _loneBatches = count == 1 ? Math.Min(_loneBatches + 1, LoneBatchesMin) : 0;
        // Do not keep handled messages alive.
        _batch.AsSpan(0, count).Clear();
        return true;
    }

    private void Break(Exception exception)
    {
        _isBroken = true;
        _stopping = true;
        _onFatal(_thread.Name!, exception);
    }

    private bool IsEmpty => Volatile.Read(ref _at.Tail) == _at.Head;

    private int Take()
    {
        var head = _at.Head;
        var count = 0;
        while (count < _batch.Length)
        {
            ref var slot = ref SlotAt(head);
            if (Volatile.Read(ref slot.Sequence) != LapOf(head) + 1)
                break;
            _batch[count++] = slot.Message;
            slot.Message = default!;
            Volatile.Write(ref slot.Sequence, LapOf(head) + _slots);
            head++;
        }

        Volatile.Write(ref _at.Head, head);
        return count;
    }

    private void WaitForMessages()
    {
        for (var i = 0; i < SpinsBeforeParking; i++)
        {
            if (HasNext)
                return;
            Thread.SpinWait(1);
        }

        Interlocked.Exchange(ref _at.Parking, 1);
        // A message published after this line finds the lane parked. One published before it is found by this check.
        if ((HasNext || _stopping) && Interlocked.Exchange(ref _at.Parking, 0) != 0)
            return;
        _wake.Wait();
    }

    public bool HasNext => Volatile.Read(ref SlotAt(_at.Head).Sequence) == LapOf(_at.Head) + 1;

    public bool PostsLast => _handler.PostsLast;

    private long LapOf(long position) => position & -(long)_slots;

    private ref Slot SlotAt(long position)
    {
        var at = (uint)position & ((uint)_slots - 1);
        return ref (_chunks[at / ChunkSlots] ?? Allocated(at / ChunkSlots))[at % ChunkSlots];
    }

    private Slot[] Allocated(uint chunk)
    {
        var made = new Slot[Math.Min(_slots, ChunkSlots)];
        return Interlocked.CompareExchange(ref _chunks[chunk], made, null) ?? made;
    }

    private struct Slot
    {
        /// <summary>
        /// The slot's state. If the slot is free, this is the queue position at which the current lap around the buffer
        /// began; if it contains a message, that position plus one. So all slots start with zero, and the memory of
        /// unused slots is never touched.
        /// </summary>
        public long Sequence;

        public TMessage Message;
    }
}

/// <summary>A lane without its message type, so that the factory can start and stop all lanes.</summary>
internal interface IThreadLane : IDisposable
{
    bool HasNext { get; }

    /// <summary>
    /// True if the current batch has no long work left. Other lanes that its handler posts to may then run on this
    /// thread after the batch.
    /// </summary>
    bool PostsLast { get; }

    void Start();

    /// <summary>
    /// Refuses new messages; waiting ones are still handled. Dispose waits until the thread has ended.
    /// </summary>
    void BeginStop();

    /// <summary>
    /// Wakes the lane's own thread. Only the thread that took the parked lane may call this or <see cref="RunHere"/>,
    /// and only one of them, once.
    /// </summary>
    void Wake();

    /// <summary>
    /// Handles one batch on this thread, or a few brief ones while this thread's <paramref name="own"/> lane has no
    /// message. Then parks the lane again, or wakes its thread if messages remain.
    /// </summary>
    void RunHere(IThreadLane? own);
}

/// <summary>
/// Fields that senders and the lane's thread write, 128 bytes apart because processors load cache lines in pairs. Not
/// nested, because a generic type cannot have an explicit layout.
/// </summary>
[StructLayout(LayoutKind.Explicit, Size = 512)]
internal struct LanePositions
{
    /// <summary>The next position to post to.</summary>
    [FieldOffset(128)]
    public long Tail;

    /// <summary>The next position to take. Only the thread that runs the lane writes it.</summary>
    [FieldOffset(256)]
    public long Head;

    /// <summary>1 if the lane's thread is parked and must be woken.</summary>
    [FieldOffset(384)]
    public int Parking;
}
