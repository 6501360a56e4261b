namespace KvStore.Testing;

/// <summary>
/// A fake clock whose timers run in real time. It suits code that must keep retrying or polling by itself, while the
/// test decides what time that code reads.
/// </summary>
public sealed class FakeTimeWithRealTimers : FakeTimeProvider
{
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        System.CreateTimer(callback, state, dueTime, period);
}
