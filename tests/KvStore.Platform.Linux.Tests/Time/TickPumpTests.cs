using System.Collections.Concurrent;
using KvStore.Primitives;

namespace KvStore.Platform.Linux.Tests;

public sealed class TickPumpTests
{
    [Fact]
    public void Ticks_ComeAtOnce_ThenInStepWithTheClock()
    {
        var interval = TimeSpan.FromMilliseconds(20);
        var clock = new MonotonicClock(TimeProvider.System);
        using var ticks = new BlockingCollection<Instant>();
        var begun = clock.Now;
        using (new TickPump(clock, interval, ticks.Add))
        {
            var first = ticks.Take();
            first.Should().BeGreaterThanOrEqualTo(begun);
            for (var i = 1; i < 5; i++)
                (ticks.Take() - first).Should().BeGreaterThanOrEqualTo(interval * i);
        }
    }

    /// <summary>The first tick blocks for three intervals, as if the process had been suspended.</summary>
    [Fact]
    public void TicksThatWereMissed_DoNotFollowAtOnce()
    {
        var interval = TimeSpan.FromMilliseconds(20);
        var clock = new MonotonicClock(TimeProvider.System);
        using var ticks = new BlockingCollection<Instant>();
        using var goesOn = new ManualResetEvent(initialState: false);
        using (new TickPump(clock, interval, now =>
            {
                ticks.Add(now);
                goesOn.WaitOne();
            }))
        {
            var first = ticks.Take();
            SpinWait.SpinUntil(() => clock.Now - first > 3 * interval);
            goesOn.Set();
            var second = ticks.Take();
            (ticks.Take() - second).Should().BeGreaterThanOrEqualTo(interval);
        }
    }
}
