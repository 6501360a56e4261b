namespace KvStore.Grpc.Server;

/// <summary>
/// Limits how many long streams of one kind are sent at once. A further call waits until its own deadline. Meanwhile,
/// the rules of <see cref="AnswerBudget"/> end streams whose clients are stalled or slow. Any thread.
/// </summary>
/// <param name="count">The number of places.</param>
/// <param name="bytesPerSecondMin">A client that reads at least so fast is never ended.</param>
/// <param name="time">The clock for clients and waiting calls.</param>
/// <param name="onEnded">See <see cref="AnswerBudget.OnEnded"/>.</param>
public sealed class StreamSlots(int count, int bytesPerSecondMin, TimeProvider time, Action onEnded)
{
    private readonly AnswerBudget _slots = new(count, time) { OnEnded = onEnded };

    public async ValueTask<StreamSlot> TakeAsync(GrpcCall call)
    {
        // Streams of one connection compete like any others.
        var holder = Holder.Of(call.Origin) with { Connection = call.Origin.TraceIdentifier };
        var held = await _slots
            .TakeAsync(1, holder, Timeout.InfiniteTimeSpan, call.CancellationToken)
            .ConfigureAwait(false);
        return new StreamSlot(_slots, held!, bytesPerSecondMin);
    }
}

/// <summary>One of the <see cref="StreamSlots"/>. Dispose it before its call ends.</summary>
public sealed class StreamSlot : IDisposable
{
    private readonly AnswerBudget _slots;
    private readonly HeldAnswer _held;
    private readonly int _bytesPerSecondMin;

    internal StreamSlot(AnswerBudget slots, HeldAnswer held, int bytesPerSecondMin) =>
        (_slots, _held, _bytesPerSecondMin) = (slots, held, bytesPerSecondMin);

    /// <summary>Waits for a write of so many bytes, and notes how long the client took.</summary>
    public async ValueTask WaitForAsync(Task writing, int bytes)
    {
        _held.OnOffered();
        await writing.ConfigureAwait(false);
        _held.OnTaken(TimeSpan.FromSeconds((double)bytes / _bytesPerSecondMin));
    }

    public void Dispose() => _slots.GiveBack(_held);
}
