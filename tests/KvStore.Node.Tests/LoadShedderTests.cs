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
    [InlineData(2_900, 0, null, false)]
    [InlineData(3_100, 0, null, true)]
    [InlineData(900, 500, null, false)]
    [InlineData(1_100, 500, null, true)]
    [InlineData(900, 0, 400, false)]
    [InlineData(1_100, 0, 400, true)]
    [InlineData(0, 400, 400, true)]
    [InlineData(3_100, 0, 60_000, true)]
    [InlineData(LoadShedder.InFlightMin - 1, 590, null, false)]
    [InlineData(LoadShedder.InFlightMin, 590, null, true)]
    [InlineData(1, 610, null, true)]
    [InlineData(0, 9_000, null, false)]
    public void Call_IsRefusedIfItWouldBeLate(int inFlight, int waitedMillis, int? timeoutMillis, bool isRefused)
    {
        Work(seconds: 10, _slow);
        _shedder.Begin(inFlight);

        var timeout = timeoutMillis is { } millis ? TimeSpan.FromMilliseconds(millis) : (TimeSpan?)null;

        _shedder.Refuses(TimeSpan.FromMilliseconds(waitedMillis), timeout).Should().Be(isRefused);
    }

    [Fact]
    public void FloodOfLateCalls_GetsFiveRefusalsForEachWriteDone()
    {
        Work(seconds: 20, _slow);
        _shedder.Begin(LoadShedder.InFlightMin);

        var refused = Enumerable.Range(0, 10 * WritesPerTick).Count(_ => _shedder.Refuses(_slow, timeout: null));

        refused.Should().BeCloseTo(5 * WritesPerTick, delta: 1);
    }

    [Fact]
    public void LowerLoad_DoesNotLowerWhatIsAdmitted()
    {
        Work(seconds: 10, _slow);
        for (var i = 0; i < 20; i++)
            _shedder.Tick(_now += _tick);
        _shedder.Begin(2_900);

        (_shedder.IsShedding, _shedder.Refuses(TimeSpan.Zero, timeout: null)).Should().Be((true, false));
    }

    [Fact]
    public void Shedding_LastsWhileCallsAreRefused_AndThreeSecondsMore()
    {
        Work(seconds: 5, _slow);
        _shedder.Begin(5_000);
        for (var second = 0; second < 10; second++)
        {
            _shedder.Refuses(TimeSpan.Zero, timeout: null).Should().BeTrue();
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
