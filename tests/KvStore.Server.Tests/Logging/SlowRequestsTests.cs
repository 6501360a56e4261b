using KvStore.Api;
using KvStore.Grpc.Server;
using KvStore.Node;

namespace KvStore.Server.Tests;

public sealed class SlowRequestsTests
{
    private readonly LoggedLines _lines = new();
    private readonly FakeTimeProvider _time = new();
    private readonly LoadRefusals _refusals;

    public SlowRequestsTests() => _refusals = new LoadRefusals(_time, NullLogger.Instance);

    [Fact]
    public void ThousandsOfSlowRequests_AreAllCounted_AndFiveAreLoggedPerInterval() =>
        Apply(limit: TimeSpan.FromMilliseconds(100), took: TimeSpan.FromSeconds(1)).Should().Be(2 * 5);

    [Theory]
    [InlineData(1)]
    [InlineData(1000)]
    public void LoweredLimit_LogsEveryRequest(int tookMillis) =>
        Apply(limit: TimeSpan.FromTicks(1), took: TimeSpan.FromMilliseconds(tookMillis)).Should().Be(1000);

    [Fact]
    public void Member_LogsNoSlowRequest_ForOneIntervalAfterItHasRefusedAWrite()
    {
        _refusals.Count(Overload.SlowWrites);

        Apply(limit: TimeSpan.FromMilliseconds(100), took: TimeSpan.FromSeconds(1)).Should().Be(5);
    }

    /// <summary>
    /// Reports a thousand slow writes to the store, spread over two intervals of the log's rate limit. Returns the
    /// number of lines that were logged.
    /// </summary>
    private int Apply(TimeSpan limit, TimeSpan took)
    {
        var slow = new SlowRequests(limit, callLimit: TimeSpan.Zero, _refusals, _time, _lines.Logger);
        for (var i = 0; i < 1000; i++)
        {
            slow.OnStoreWritten(took);
            _time.Advance(LogThrottle.Interval / 500);
        }

        slow.SlowApplies.Should().Be(1000);
        return _lines.Take().Length;
    }
}
