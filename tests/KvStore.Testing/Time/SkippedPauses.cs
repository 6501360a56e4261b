using System.Collections.Concurrent;

namespace KvStore.Testing;

/// <summary>
/// A fake clock that moves only by the delays of the code under test, and ends each delay at once. Timeouts never fire,
/// so a retried call makes the same number of attempts on any machine.
/// </summary>
public sealed class SkippedPauses : FakeTimeProvider
{
    private readonly ConcurrentQueue<TimeSpan> _pauses = new();

    public IReadOnlyList<TimeSpan> Pauses => [.. _pauses];

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var never = Timeout.InfiniteTimeSpan;
        if (state is CancellationTokenSource)
            return System.CreateTimer(callback, state, never, never);

        _pauses.Enqueue(dueTime);
        if (dueTime > TimeSpan.Zero)
            Advance(dueTime);
        return System.CreateTimer(callback, state, TimeSpan.Zero, never);
    }
}
