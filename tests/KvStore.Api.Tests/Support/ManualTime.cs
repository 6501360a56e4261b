namespace KvStore.Api.Tests;

/// <summary>Time that passes when told to. Timers fire only in <see cref="Run"/>, on its thread.</summary>
internal sealed class ManualTime : TimeProvider
{
    private readonly Lock _lock = new();
    private readonly Dictionary<ManualTimer, (long Due, TimeSpan Period)> _timers = [];
    private long _now = new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.Zero).Ticks;

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override long GetTimestamp() => Interlocked.Read(ref _now);

    public override DateTimeOffset GetUtcNow() => new(GetTimestamp(), TimeSpan.Zero);

    public void Advance(TimeSpan by) => Interlocked.Add(ref _now, by.Ticks);

    /// <summary>Advances second by second, and fires the timers that are due.</summary>
    public void Run(int seconds)
    {
        for (var second = 0; second < seconds; second++)
        {
            Advance(TimeSpan.FromSeconds(1));
            KeyValuePair<ManualTimer, (long Due, TimeSpan Period)>[] due;
            lock (_lock)
            {
                due = [.. _timers.Where(timer => timer.Value.Due <= GetTimestamp())];
                foreach (var (timer, (_, period)) in due)
                    timer.Change(period, period);
            }

            foreach (var (timer, _) in due)
                timer.Fire();
        }
    }

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new ManualTimer(this, () => callback(state));
        timer.Change(dueTime, period);
        return timer;
    }

    private sealed class ManualTimer(ManualTime time, Action fire) : ITimer
    {
        public void Fire() => fire();

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            lock (time._lock)
            {
                time._timers.Remove(this);
                if (dueTime != Timeout.InfiniteTimeSpan)
                    time._timers.Add(this, (time.GetTimestamp() + dueTime.Ticks, period));
            }

            return true;
        }

        public void Dispose() => Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
