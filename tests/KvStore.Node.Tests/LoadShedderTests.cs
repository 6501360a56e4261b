using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.Node.Tests;

/// <summary>The member does 10,000 writes a second, unless a test says otherwise.</summary>
public sealed class LoadShedderTests
{
    private const int WritesPerTick = 1_000;

    private static readonly TimeSpan _tick = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan _slow = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _fast = TimeSpan.FromMilliseconds(700);

    private LoadShedder _shedder = new(electionTimeout: TimeSpan.FromSeconds(1));
    private Instant _now = new(TimeSpan.TicksPerDay);

    public LoadShedderTests() => _shedder.Tick(_now);

    [Fact]
    public void SlowCalls_AreShedOnlyAfterFiveSecondsWithoutABreak()
    {
        Work(seconds: 4.9, _slow);
        Work(seconds: 0.1, _fast);
        Work(seconds: 4.9, _slow);
        _shedder.IsShedding.Should().BeFalse();

        Work(seconds: 0.1, _slow);

        _shedder.IsShedding.Should().BeTrue();
    }

    [Theory]
    [InlineData(45_000, false)]
    [InlineData(55_000, true)]
    public void BacklogOfMoreThanFiveSeconds_IsShedSooner(int inFlight, bool isShed)
    {
        Work(seconds: 10, _fast);
        _shedder.Begin(inFlight);

        Work(seconds: 1, _slow);

        _shedder.IsShedding.Should().Be(isShed);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(10)]
    public void BacklogOfAStall_IsNotShed(int secondsOfWorkBefore)
    {
        Work(secondsOfWorkBefore, _fast);
        _shedder.Begin(45_000);
        Stall(ticks: 30);

        Work(seconds: 1, _slow);

        _shedder.IsShedding.Should().BeFalse();
    }

    [Fact]
    public void OneResultBetweenTwoSlowSyncs_IsNoRate()
    {
        _shedder.Begin(1_000);
        Stall(ticks: 8);
        _shedder.End(cost: 1, _slow, error: null);

        Stall(ticks: 20);

        _shedder.IsShedding.Should().BeFalse();
    }

    [Theory]
    [InlineData(2_900, 0, null, false)]
    [InlineData(3_100, 0, null, true)]
    [InlineData(900, 0, 400, false)]
    [InlineData(1_100, 0, 400, true)]
    [InlineData(0, 400, 400, true)]
    [InlineData(3_100, 0, 60_000, true)]
    [InlineData(LoadShedder.InFlightMin - 1, 0, 20, false)]
    [InlineData(LoadShedder.InFlightMin, 0, 20, true)]
    [InlineData(2_900, 140, null, false)]
    [InlineData(0, 160, null, true)]
    public void Calls_AreRefusedIfTheyWouldBeLate(int inFlight, int waitedMillis, int? timeoutMillis, bool areRefused)
    {
        Work(seconds: 10, _slow);
        _shedder.Begin(inFlight);
        var timeout = timeoutMillis is { } millis ? TimeSpan.FromMilliseconds(millis) : (TimeSpan?)null;

        var refused = CountRefused(calls: 100, cost: 1, TimeSpan.FromMilliseconds(waitedMillis), timeout);

        refused.Should().BeCloseTo(areRefused ? 100 : 0, delta: areRefused ? 4u : 0u);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(10)]
    public void FloodOfLateCalls_HasFourTimesTheWorkRefusedThatIsDone(int cost)
    {
        Work(seconds: 20, _slow);

        var refused = CountRefused(calls: 10 * WritesPerTick, cost, _slow, timeout: null);

        refused.Should().BeCloseTo(4 * WritesPerTick / cost, delta: 1);
    }

    [Fact]
    public void ClientOnASlowLink_IsNotRefused_AndDoesNotProlongTheShedding()
    {
        Work(seconds: 10, _slow);
        _shedder.Begin(1);

        for (var tick = 0; tick < 30; tick++)
        {
            CountRefused(calls: 2, cost: 300, _slow, timeout: null).Should().Be(0);
            Work(seconds: 0.1, _fast);
        }

        _shedder.IsShedding.Should().BeFalse();
    }

    [Fact]
    public void LowerLoad_DoesNotLowerWhatIsAdmitted()
    {
        Work(seconds: 10, _slow);
        Stall(ticks: 20);
        _shedder.Begin(2_900);

        (_shedder.IsShedding, _shedder.Refuses(cost: 1, TimeSpan.Zero, timeout: null)).Should().Be((true, false));
    }

    [Fact]
    public void Shedding_LastsWhileCallsAreRefused_AndThreeSecondsMore()
    {
        Work(seconds: 5, _slow);
        _shedder.Begin(5_000);
        for (var second = 0; second < 10; second++)
        {
            _shedder.Refuses(cost: 1, TimeSpan.Zero, timeout: null).Should().BeTrue();
            Work(seconds: 1, _fast);
        }

        Work(seconds: 2, _fast);
        _shedder.IsShedding.Should().BeTrue();
        Work(seconds: 0.1, _fast);
        _shedder.IsShedding.Should().BeFalse();
    }

    [Fact]
    public void CallsThatTimeOutQuickly_AreAnOverload_ButOtherErrorsAreResults()
    {
        Work(seconds: 10, _fast, EtcdErrors.PermissionDenied);
        _shedder.IsShedding.Should().BeFalse();

        Work(seconds: 5, _fast, EtcdErrors.CallerDeadlineExceeded);

        _shedder.IsShedding.Should().BeTrue();
    }

    [Fact]
    public void LongerElectionTimeout_AllowsSlowerCalls()
    {
        _shedder = new LoadShedder(electionTimeout: TimeSpan.FromSeconds(5));

        Work(seconds: 10, _slow);

        _shedder.IsShedding.Should().BeFalse();
    }

    private int CountRefused(int calls, int cost, TimeSpan waited, TimeSpan? timeout) =>
        Enumerable.Range(0, calls).Count(_ => _shedder.Refuses(cost, waited, timeout));

    private void Stall(int ticks)
    {
        for (var tick = 0; tick < ticks; tick++)
            _shedder.Tick(_now += _tick);
    }

    private void Work(double seconds, TimeSpan latency, EtcdError? error = null)
    {
        for (var ticks = Math.Round(seconds / _tick.TotalSeconds); ticks > 0; ticks--)
        {
            _shedder.Begin(WritesPerTick);
            _shedder.End(WritesPerTick, latency, error);
            _now += _tick;
            _shedder.Tick(_now);
        }
    }
}
