using KvStore.Grpc.Server;

namespace KvStore.Grpc.Tests;

public sealed class LogThrottleTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void Flood_IsToldAtItsBeginning_AndOnceInTheInterval()
    {
        var throttle = new LogThrottle(_time);
        Told(throttle, times: 1000).Should().Equal(1);
        _time.Advance(LogThrottle.Interval - TimeSpan.FromTicks(1));
        Told(throttle, times: 1).Should().BeEmpty();
        _time.Advance(TimeSpan.FromTicks(1));
        Told(throttle, times: 1000).Should().Equal(1002);
        throttle.Count.Should().Be(2001);
    }

    [Fact]
    public void Flood_OfManyThreads_IsToldOnce()
    {
        var throttle = new LogThrottle(_time);
        var told = 0;
        Parallel.For(0, 10_000, _ =>
        {
            if (throttle.ShouldLog(out var _))
                Interlocked.Increment(ref told);
        });
        told.Should().Be(1);
        throttle.Count.Should().Be(10_000);
    }

    private static List<long> Told(LogThrottle throttle, int times)
    {
        var told = new List<long>();
        for (var i = 0; i < times; i++)
        {
            if (throttle.ShouldLog(out var count))
                told.Add(count);
        }

        return told;
    }
}
