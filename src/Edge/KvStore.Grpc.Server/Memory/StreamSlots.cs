namespace KvStore.Grpc.Server;

/// <summary>
/// Limits how many long streams of one kind are sent at once. A further call waits for a slot until its deadline.
/// Meanwhile, stalled or slow streams are evicted by the rules of <see cref="SharedBudget"/>. Any thread.
/// </summary>
/// <param name="count">The number of slots.</param>
/// <param name="bytesPerSecondMin">A client that reads at least this fast is never evicted.</param>
/// <param name="time">The clock.</param>
/// <param name="onEnded">See <see cref="SharedBudget.OnEnded"/>.</param>
public sealed class StreamSlots(int count, int bytesPerSecondMin, TimeProvider time, Action onEnded)
{
    private readonly SharedBudget _slots = new(count, time) { OnEnded = onEnded };

    public async ValueTask<StreamSlot> TakeAsync(GrpcCall call)
    {
        // Give each stream its own connection key: SharedBudget would otherwise never evict a slow stream for another
        // stream of the same connection.
        var holder = Holder.Of(call.Origin) with { Connection = call.Origin.TraceIdentifier };
        var held = await _slots
            .TakeAsync(1, holder, Timeout.InfiniteTimeSpan, call.CancellationToken)
            .ConfigureAwait(false);
        return new StreamSlot(_slots, held!, bytesPerSecondMin);
    }
}
