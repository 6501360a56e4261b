using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Server.Tests;

public sealed class SlowRequestsTests
{
    private readonly LoggedLines _lines = new();
    private readonly FakeTimeProvider _time = new();
    private readonly LoadShedder _shedder = new(electionTimeout: TimeSpan.FromSeconds(1));

    [Fact]
    public void ThousandsOfSlowRequests_AreAllCounted_AndFiveAreLoggedPerInterval() =>
        Apply(limit: TimeSpan.FromMilliseconds(100), took: TimeSpan.FromSeconds(1)).Should().Be(2 * 5);

    [Fact]
    public void LoweredLimit_LogsEveryRequest() =>
        Apply(limit: TimeSpan.FromTicks(1), took: TimeSpan.FromMilliseconds(1)).Should().Be(1000);

    [Fact]
    public void MemberThatShedsLoad_LogsNoSlowRequest()
    {
        _shedder.Begin(cost: 1);
        _shedder.Tick(default);
        _shedder.Tick(default(Instant) + LoadShedder.BurstTime);

        Apply(limit: TimeSpan.FromMilliseconds(100), took: TimeSpan.FromSeconds(1)).Should().Be(0);
    }

    /// <summary>
    /// Reports a thousand slow writes to the store in two intervals, and returns the number of log lines.
    /// </summary>
    private int Apply(TimeSpan limit, TimeSpan took)
    {
        using var logger = _lines.CreateLogger();
        var slow = new SlowRequests(limit, callLimit: TimeSpan.Zero, _shedder, _time, logger);
        for (var i = 0; i < 1000; i++)
        {
            slow.OnStoreWritten(took);
            _time.Advance(LogThrottle.Interval / 500);
        }

        slow.SlowApplies.Should().Be(1000);
        return _lines.Take().Length;
    }
}
