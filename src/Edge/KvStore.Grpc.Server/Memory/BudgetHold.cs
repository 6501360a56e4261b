namespace KvStore.Grpc.Server;

/// <summary>
/// The part of a <see cref="SharedBudget"/> that one answer, request or stream holds. Its call reports the progress;
/// any thread reads it.
/// </summary>
internal sealed class BudgetHold(Holder holder, TimeProvider time)
{
    private const long NotWaiting = long.MinValue;

    private long _waitsSince = NotWaiting;
    private long _lagTicks;

    public Holder Holder => holder;

    /// <summary>The bytes charged to the budget. Guarded by the budget's lock, as is <see cref="IsGivenUp"/>.</summary>
    public long Bytes { get; set; }

    public bool IsGivenUp { get; private set; }

    /// <summary>How long the current write has been waiting for the client.</summary>
    public TimeSpan Stall =>
        Volatile.Read(ref _waitsSince) is var since && since != NotWaiting ? time.GetElapsedTime(since) : TimeSpan.Zero;

    /// <summary>
    /// The total time that the answer has waited for its client, minus the allowances given to <see cref="OnTaken"/>.
    /// </summary>
    public TimeSpan Lag => TimeSpan.FromTicks(Volatile.Read(ref _lagTicks)) + Stall;

    /// <summary>Called when the answer starts to wait for the client.</summary>
    public void OnOffered() => Volatile.Write(ref _waitsSince, time.GetTimestamp());

    /// <summary>
    /// Called when the client has accepted the written bytes. A wait of up to <paramref name="allowed"/> does not count
    /// towards <see cref="Lag"/>.
    /// </summary>
    public void OnTaken(TimeSpan allowed = default)
    {
        var lag = Lag - allowed;
        Volatile.Write(ref _waitsSince, NotWaiting);
        Volatile.Write(ref _lagTicks, Math.Max(lag.Ticks, 0));
    }

    public void GiveUp()
    {
        IsGivenUp = true;
        holder.GiveUp();
    }
}
