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

    [Theory]
    [InlineData(1)]
    [InlineData(1000)]
    public void LoweredLimit_LogsEveryRequest(int tookMillis) =>
        Apply(limit: TimeSpan.FromTicks(1), took: TimeSpan.FromMilliseconds(tookMillis)).Should().Be(1000);

    /// <summary>A slow disk with few writers causes no refusal, so no other line reports its slow writes.</summary>
    [Fact]
    public void SlowMember_ThatRefusesNoWrite_LogsSlowRequests()
    {
        StallWrites(inFlight: 1);
        _shedder.Refuses(cost: 1, waited: TimeSpan.Zero, timeout: null).Should().BeFalse();
        TickAt(seconds: 6);

        Apply(limit: TimeSpan.FromMilliseconds(100), took: TimeSpan.FromSeconds(1)).Should().Be(2 * 5);
    }

    [Fact]
    public void Member_LogsNoSlowRequest_OnlyWhileItRefusesWrites()
    {
        StallWrites(inFlight: LoadShedder.InFlightMin);
        _shedder.Refuses(cost: 1, waited: TimeSpan.Zero, timeout: null).Should().BeTrue();
        TickAt(seconds: 6);
        Apply(limit: TimeSpan.FromMilliseconds(100), took: TimeSpan.FromSeconds(1)).Should().Be(0);

        TickAt(seconds: 9);
        Apply(limit: TimeSpan.FromMilliseconds(100), took: TimeSpan.FromSeconds(1)).Should().Be(2 * 5);
    }

    private void StallWrites(int inFlight)
    {
        _shedder.Begin(inFlight);
        TickAt(seconds: 0);
        TickAt(seconds: 5);
        _shedder.IsShedding.Should().BeTrue();
    }

    private void TickAt(int seconds) => _shedder.Tick(default(Instant) + TimeSpan.FromSeconds(seconds));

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
