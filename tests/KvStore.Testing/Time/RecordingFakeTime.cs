using System.Collections.Concurrent;

namespace KvStore.Testing;

/// <summary>
/// A fake clock that records the timers that are created on it. A test can wait until another thread has set its timer:
/// time that is advanced earlier would not count for that timer.
/// </summary>
public sealed class RecordingFakeTime : FakeTimeProvider
{
    private readonly ConcurrentQueue<CreatedTimer> _timers = new();

    /// <summary>All timers so far, also those that have fired or were disposed.</summary>
    public IReadOnlyCollection<CreatedTimer> Timers => _timers;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = base.CreateTimer(callback, state, dueTime, period);
        _timers.Enqueue(new CreatedTimer(dueTime, period, IsDelay: state is Task));
        return timer;
    }
}

/// <summary>
/// The arguments with which a timer was created. <paramref name="IsDelay"/> is true if the timer belongs to a task, as
/// with Task.Delay.
/// </summary>
public readonly record struct CreatedTimer(TimeSpan DueTime, TimeSpan Period, bool IsDelay);
