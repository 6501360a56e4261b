namespace KvStore.Grpc.Client;

/// <summary>Ends a call when the caller cancels it or its timeout passes, and tells which of the two happened.</summary>
internal sealed class CallDeadline(TimeSpan? timeout, TimeProvider time, CancellationToken caller) : IDisposable
{
    private readonly long _started = time.GetTimestamp();
    private readonly TimeSpan _limit = LongTimes.Limit(timeout ?? Timeout.InfiniteTimeSpan);
    private CancellationTokenSource? _timer;
    private CancellationTokenSource? _either;

    /// <summary>Ends a wait. The timer is made at the first use, which must not be concurrent; most unary calls never need it.</summary>
    public CancellationToken Token
    {
        get
        {
            if (!HasLimit)
                return caller;
            _timer ??= new CancellationTokenSource(TimeSpan.FromTicks(Math.Max(0, Left.Ticks)), time);
            return caller.CanBeCanceled ? (_either ??= CancellationTokenSource.CreateLinkedTokenSource(caller, _timer.Token)).Token : _timer.Token;
        }
    }

    /// <summary>The token for a call of the package. Its own timer for <see cref="Utc"/> is enough, unless the clock is not the system's.</summary>
    public CancellationToken PackageToken => time == TimeProvider.System ? caller : Token;

    public bool IsCanceled => caller.IsCancellationRequested;

    public bool HasPassed => HasLimit && !IsCanceled && (_timer is { IsCancellationRequested: true } || Left <= TimeSpan.Zero);

    /// <summary>The deadline in the form that the package needs: wall-clock time.</summary>
    public DateTime? Utc => HasLimit ? DateTime.UtcNow + Left : null;

    private bool HasLimit => _limit != Timeout.InfiniteTimeSpan;

    private TimeSpan Left => _limit - time.GetElapsedTime(_started);

    public void Dispose()
    {
        _timer?.Dispose();
        _either?.Dispose();
    }
}
