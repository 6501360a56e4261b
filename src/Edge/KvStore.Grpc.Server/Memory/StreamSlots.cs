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
