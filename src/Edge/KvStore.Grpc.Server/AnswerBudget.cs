using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;

namespace KvStore.Grpc.Server;

/// <summary>
/// Limits the memory of large answers that wait for their clients to read them. Otherwise, many clients that request much data and do not
/// read it could use up all memory. When the budget is used up, further large answers wait for memory, and calls whose clients read nothing
/// are ended. Small answers are not counted, because they fit into the connection's own buffer. Any thread.
/// </summary>
public sealed class AnswerBudget
{
    /// <summary>The budget is a quarter of the heap. Building the answers needs as much again, and the garbage collector needs free memory.</summary>
    private const int HeapShare = 4;

    private static readonly TimeSpan _lookAfter = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly TimeProvider _time;
    private readonly long _bytesMax;
    private readonly LinkedList<Waiter> _waiting = [];
    private readonly HashSet<HeldAnswer> _held = [];
    private ITimer? _look;
    private bool _willLook;
    private long _heldBytes;

    public AnswerBudget(long bytesMax, TimeProvider time)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(bytesMax, 1);
        _bytesMax = bytesMax;
        _time = time;
    }

    /// <summary>
    /// While other answers wait for memory, a call ends if its client reads nothing for this long. Even slow networks transfer some bytes
    /// within a second.
    /// </summary>
    public static TimeSpan StallMax { get; } = TimeSpan.FromSeconds(5);

    /// <summary>Memory of all counted answers.</summary>
    public long HeldBytes => Volatile.Read(ref _heldBytes);

    /// <summary>Whether the budget is used up, which answers that could not be refused may have caused.</summary>
    public bool IsUsedUp => Volatile.Read(ref _heldBytes) >= _bytesMax;

    /// <summary>
    /// The memory that is left for answers of commands. They cannot wait for their turn, so they may exceed the budget, up to twice its size.
    /// </summary>
    internal long CommandBytesFree => Math.Max((2 * Math.Min(_bytesMax, long.MaxValue / 2)) - HeldBytes, 0);

    /// <summary>How many answers wait for memory.</summary>
    public int Waiting
    {
        get
        {
            lock (_lock)
                return _waiting.Count;
        }
    }

    /// <summary>A budget for the whole process, from the memory that the runtime may use.</summary>
    public static AnswerBudget OfProcess(TimeProvider time) => new(Math.Max(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / HeapShare, 1), time);

    /// <summary>Writes the answer to a plain HTTP request. A large answer is counted until the client has read it.</summary>
    public async Task WriteAsync(HttpContext http, ReadOnlyMemory<byte> body)
    {
        var held = body.Length > AnswerTurns.Bytes ? Take(body.Length, new UnreadAnswer(http).GiveUp) : null;
        try
        {
            await AnswerTurns.WriteAsync(http.Response.BodyWriter, body, held, http.RequestAborted).ConfigureAwait(false);
        }
        finally
        {
            if (held is not null)
                GiveBack(held);
        }
    }

    /// <summary>Counts an answer that already exists, even if it exceeds the budget.</summary>
    internal HeldAnswer Take(long bytes, Action giveUp)
    {
        lock (_lock)
        {
            if (!Fits(bytes))
                LookAgain();
            return Add(bytes, giveUp);
        }
    }

    /// <summary>Counts an answer; null if it does not fit now.</summary>
    internal HeldAnswer? TryTake(long bytes, Action giveUp)
    {
        lock (_lock)
            return _waiting.Count == 0 && Fits(bytes) ? Add(bytes, giveUp) : null;
    }

    /// <summary>Waits until the answer fits; null if that takes longer than <paramref name="limit"/>.</summary>
    internal async ValueTask<HeldAnswer?> TakeInTurnAsync(long bytes, Action giveUp, TimeSpan limit, CancellationToken cancellationToken)
    {
        var waiter = new Waiter(bytes, giveUp);
        lock (_lock)
        {
            _waiting.AddLast(waiter.Place);
            Admit();
            if (_waiting.Count > 0)
                LookAgain();
        }

        try
        {
            return await waiter.Turn.Task.WaitAsync(limit, _time, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            return Leave(waiter);
        }
        catch (OperationCanceledException)
        {
            if (Leave(waiter) is { } taken)
                GiveBack(taken);
            throw;
        }
    }

    /// <summary>Corrects the size of an answer when it becomes known.</summary>
    internal void Resize(HeldAnswer answer, long bytes)
    {
        lock (_lock)
        {
            _heldBytes += Counted(bytes) - answer.Bytes;
            answer.Bytes = Counted(bytes);
            Admit();
        }
    }

    internal void GiveBack(HeldAnswer answer)
    {
        lock (_lock)
        {
            if (!_held.Remove(answer))
                return;
            _heldBytes -= answer.Bytes;
            Admit();
        }
    }

    /// <summary>Stops waiting. Returns the memory if it was granted at the same moment.</summary>
    private HeldAnswer? Leave(Waiter waiter)
    {
        lock (_lock)
        {
            if (waiter.Place.List is null)
                return waiter.Turn.Task.Result;
            _waiting.Remove(waiter.Place);
            Admit();
            return null;
        }
    }

    private bool Fits(long bytes) => _heldBytes + Counted(bytes) <= _bytesMax;

    // A huge answer counts as at most three quarters of the budget, so that others can continue. Its client may need a minute to read it.
    private long Counted(long bytes) => Math.Min(bytes, _bytesMax - (_bytesMax / 4));

    private HeldAnswer Add(long bytes, Action giveUp)
    {
        var answer = new HeldAnswer(Counted(bytes), giveUp, _time);
        _held.Add(answer);
        _heldBytes += answer.Bytes;
        return answer;
    }

    private void Admit()
    {
        while (_waiting.First is { } first && Fits(first.Value.Bytes))
        {
            _waiting.RemoveFirst();
            first.Value.Turn.SetResult(Add(first.Value.Bytes, first.Value.GiveUp));
        }
    }

    // Does nothing if the timer already runs. If each new answer restarted it, it would never fire under load.
    private void LookAgain()
    {
        if (_willLook)
            return;
        _willLook = true;
        _look ??= _time.CreateTimer(static budget => ((AnswerBudget)budget!).GiveUpStalled(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _look.Change(_lookAfter, Timeout.InfiniteTimeSpan);
    }

    private void GiveUpStalled()
    {
        lock (_lock)
        {
            _willLook = false;
            if (_waiting.Count == 0 && _heldBytes <= _bytesMax)
                return;
            // Under the lock, which every call takes before it ends, because the web server reuses a request's objects for the next one.
            foreach (var answer in _held.Where(answer => answer.IsStalled(StallMax)).ToList())
                answer.GiveUp();
            LookAgain();
        }
    }

    private sealed class Waiter
    {
        public Waiter(long bytes, Action giveUp)
        {
            (Bytes, GiveUp) = (bytes, giveUp);
            Place = new LinkedListNode<Waiter>(this);
        }

        public long Bytes { get; }

        public Action GiveUp { get; }

        public LinkedListNode<Waiter> Place { get; }

        public TaskCompletionSource<HeldAnswer> Turn { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}

/// <summary>A large answer that is being sent, counted by <see cref="AnswerBudget"/>.</summary>
/// <param name="bytes">Its share of the budget.</param>
/// <param name="giveUp">Ends the call. Must be quick, and may be called more than once.</param>
/// <param name="time">The clock that measures how long the client has read nothing.</param>
internal sealed class HeldAnswer(long bytes, Action giveUp, TimeProvider time)
{
    private const long NotWaiting = long.MinValue;

    private long _waitsSince = NotWaiting;

    /// <summary>Read and changed under the budget's lock.</summary>
    public long Bytes { get; set; } = bytes;

    public Action GiveUp { get; } = giveUp;

    /// <summary>Called when the answer starts to wait for the client.</summary>
    public void OnOffered() => Volatile.Write(ref _waitsSince, time.GetTimestamp());

    /// <summary>Called when the client has read what was sent.</summary>
    public void OnTaken() => Volatile.Write(ref _waitsSince, NotWaiting);

    public bool IsStalled(TimeSpan limit) =>
        Volatile.Read(ref _waitsSince) is var since && since != NotWaiting && time.GetElapsedTime(since) >= limit;
}

/// <summary>Sends a finished body in pieces, so that the connection does not hold a second copy of it.</summary>
internal static class AnswerTurns
{
    /// <summary>
    /// Half of the web server's buffer for an answer. A large answer is written in pieces of this size, so that other streams of the
    /// connection (a watch) can send in between (W9).
    /// </summary>
    public const int Bytes = 32 * 1024;

    /// <summary>A turn costs several thread switches and a system call. Turns of this size take 2 ms on a network of 1 Gbit/s.</summary>
    private const int BytesMax = 256 * 1024;

    /// <summary>A turn is at most this part of its answer, so that the copies on their way add little to the memory of the answer.</summary>
    private const int TurnsMin = 8;

    /// <summary>A client that takes a turn within this time gets larger ones. Slow clients keep small turns, so that their progress is seen.</summary>
    private static readonly TimeSpan QuickTurn = TimeSpan.FromMilliseconds(20);

    /// <summary>The size of the next turn of <paramref name="answer"/>, after one of <paramref name="bytes"/> took so long.</summary>
    public static int Next(int bytes, TimeSpan took, EncodedAnswer? answer)
    {
        var bytesMax = answer is PiecewiseAnswer pieces ? pieces.TurnBytesMax : Math.Min(BytesMax, (answer?.Body.Length ?? 0) / TurnsMin);
        return took > QuickTurn || bytes > bytesMax ? Bytes : 2 * bytes <= bytesMax ? 2 * bytes : bytes;
    }

    /// <param name="reader">The connection's writer.</param>
    /// <param name="body">The whole body.</param>
    /// <param name="held">The counted memory of a large answer; null for a small one.</param>
    /// <param name="cancellationToken">Cancelled when the request ends.</param>
    public static async ValueTask<FlushResult> WriteAsync(PipeWriter reader, ReadOnlyMemory<byte> body, HeldAnswer? held, CancellationToken cancellationToken)
    {
        FlushResult flushed;
        do
        {
            var turn = body[..Math.Min(body.Length, Bytes)];
            body = body[turn.Length..];
            held?.OnOffered();
            flushed = await reader.WriteAsync(turn, cancellationToken).ConfigureAwait(false);
            held?.OnTaken();
        }
        while (!body.IsEmpty && !flushed.IsCompleted);
        return flushed;
    }
}
