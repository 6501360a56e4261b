using System.Collections.Concurrent;

namespace KvStore.Testing;

/// <summary>
/// A clock that moves only by the delays of the code under test, and ends each delay at once. Timeouts never fire, so a
/// call ends after the same attempts on any machine.
/// </summary>
public sealed class SkippedPauses : TimeProvider
{
    private readonly ConcurrentQueue<TimeSpan> _pauses = new();

    public IReadOnlyList<TimeSpan> Pauses => [.. _pauses];

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override long GetTimestamp() => _pauses.Sum(static pause => pause.Ticks);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var isLimit = state is CancellationTokenSource;
        if (!isLimit)
            _pauses.Enqueue(dueTime);
        return System.CreateTimer(
            callback,
            state,
            isLimit ? Timeout.InfiniteTimeSpan : TimeSpan.Zero,
            Timeout.InfiniteTimeSpan
        );
    }
}
