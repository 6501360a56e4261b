namespace KvStore.Grpc.Client;

/// <summary>
/// Ends a call when the caller cancels it or its timeout passes, and tells which of the two happened.
/// </summary>
internal sealed class CallDeadline(TimeSpan? timeout, TimeProvider time, CancellationToken caller) : IDisposable
{
    private readonly long _started = time.GetTimestamp();
    private readonly TimeSpan _limit = LongTimes.Limit(timeout ?? Timeout.InfiniteTimeSpan);
    private CancellationTokenSource? _timer;
    private CancellationTokenSource? _either;

    /// <summary>
    /// Cancelled by the caller or at the deadline. The first use creates the timer, and must not be concurrent.
    /// </summary>
    public CancellationToken Token
    {
        get
        {
            if (!HasLimit)
                return caller;
            _timer ??= new CancellationTokenSource(TimeSpan.FromTicks(Math.Max(0, Left.Ticks)), time);
            if (!caller.CanBeCanceled)
                return _timer.Token;
            _either ??= CancellationTokenSource.CreateLinkedTokenSource(caller, _timer.Token);
            return _either.Token;
        }
    }

    public bool IsCanceled => caller.IsCancellationRequested;

    public bool HasPassed =>
        HasLimit && !IsCanceled && (_timer is { IsCancellationRequested: true } || Left <= TimeSpan.Zero);

    /// <summary>
    /// The deadline for Grpc.Net.Client's timeout header. That library's timer is not enough: if the system clock is
    /// set back, it waits that much longer (R18).
    /// </summary>
    public DateTime? Utc => HasLimit ? DateTime.UtcNow + Left : null;

    private bool HasLimit => _limit != Timeout.InfiniteTimeSpan;

    private TimeSpan Left => _limit - time.GetElapsedTime(_started);

    public void Dispose()
    {
        _timer?.Dispose();
        _either?.Dispose();
    }
}
