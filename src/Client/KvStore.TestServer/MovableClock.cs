namespace KvStore.TestServer;

/// <summary>
/// The system's clock, or a frozen one, plus the time that the test has added. Timers use real time. Thread-safe.
/// </summary>
internal sealed class MovableClock(bool isFrozen) : TimeProvider
{
    private readonly long _started = System.GetTimestamp();
    private readonly DateTimeOffset _startedUtc = System.GetUtcNow();
    private long _addedTicks;

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override long GetTimestamp() =>
        Interlocked.Read(ref _addedTicks) + (isFrozen ? 0 : System.GetElapsedTime(_started).Ticks);

    public override DateTimeOffset GetUtcNow() => _startedUtc.AddTicks(GetTimestamp());

    public void Advance(TimeSpan time)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(time, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(time, DateTimeOffset.MaxValue - GetUtcNow());
        Interlocked.Add(ref _addedTicks, time.Ticks);
    }
}
