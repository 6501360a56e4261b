using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Testing;

namespace KvStore.Load.Tests;

public sealed class LoadRunTests : IDisposable
{
    private readonly GrpcChannel _channel = new("127.0.0.1:1");
    private readonly FakeTimeProvider _time = new();

    public void Dispose() => _channel.Dispose();

    [Fact]
    public async Task Run_WithATotal_MakesExactlySoManyCalls()
    {
        var calls = 0;
        var load = new FakeWorkload((_, _, _) => ValueTask.FromResult<long>(Interlocked.Increment(ref calls) * 0 + 7));

        var result = await new LoadRun(load, Plan(clients: 3) with { Total = 1000 }).RunAsync(CancellationToken.None);

        (calls, result.Done, result.BytesReceived).Should().Be((1000, 1000L, 7000L));
        result.Latency.Count.Should().Be(1000);
        load.Disposed.Should().Be(3);
    }

    // Avoids coordinated omission: nine calls were due while the first call stalled, and their latency must include
    // that wait.
    [Fact]
    public async Task Run_AtARateBehindAStall_CountsLatencyFromWhenACallWasDue()
    {
        var load = new FakeWorkload(
            (_, call, _) =>
            {
                if (call == 0)
                    _time.Advance(TimeSpan.FromMilliseconds(50));
                return ValueTask.FromResult(0L);
            }
        );

        var result = await new LoadRun(load, Plan(clients: 1) with { Total = 10, RatePerSecond = 1000 }).RunAsync(
            CancellationToken.None
        );

        result.Done.Should().Be(10);
        result.Latency.Micros(100).Should().BeInRange(50_000, 50_100); // The histogram keeps three digits.
        result.Latency.Micros(0).Should().BeInRange(40_900, 41_100);
    }

    [Fact]
    public async Task Run_WithoutARate_CountsLatencyFromTheCall()
    {
        var load = new FakeWorkload(
            (_, call, _) =>
            {
                _time.Advance(TimeSpan.FromMilliseconds(call == 0 ? 50 : 1));
                return ValueTask.FromResult(0L);
            }
        );

        var result = await new LoadRun(load, Plan(clients: 1) with { Total = 10 }).RunAsync(CancellationToken.None);

        result.Latency.Micros(50).Should().BeInRange(999, 1_001);
        result.Latency.Micros(100).Should().BeInRange(50_000, 50_100);
    }

    [Fact]
    public async Task Run_WithFailures_CountsThemByReasonAndGoesOn()
    {
        var load = new FakeWorkload(
            (_, call, _) =>
                call % 2 == 0
                    ? throw new GrpcException(StatusCode.Unavailable, "etcdserver: no leader")
                    : ValueTask.FromResult(0L)
        );

        var result = await new LoadRun(load, Plan(clients: 1) with { Total = 4, Time = TimeProvider.System }).RunAsync(
            CancellationToken.None
        );

        result.Done.Should().Be(2);
        Assert.Equal([new("Unavailable: etcdserver: no leader", 2L)], result.Failures);
    }

    [Fact]
    public async Task Run_ThatIsCancelled_KeepsWhatItMeasured()
    {
        using var stop = new CancellationTokenSource();
        var load = new FakeWorkload(
            async (_, call, token) =>
            {
                if (call < 5)
                    return 0;
                _time.Advance(TimeSpan.FromSeconds(3));
                await stop.CancelAsync();
                await new TaskCompletionSource().Task.WaitAsync(token);
                return 0;
            }
        );

        var result = await new LoadRun(load, Plan(clients: 1) with { Total = long.MaxValue }).RunAsync(stop.Token);

        result.Done.Should().Be(5);
        result.Failures.Should().BeEmpty();
        result.UnansweredMicros.Should().Be(3_000_000);
    }

    // Calls missed while the server stalled are not sent later. Latency is measured from the actual start of each call.
    [Fact]
    public async Task Run_WithSharedTurnsBehindAStall_LosesTheTurnsAndCountsLatencyFromTheCall()
    {
        var load = new FakeWorkload(
            (_, call, _) =>
            {
                _time.Advance(TimeSpan.FromMilliseconds(call == 0 ? 50 : 2));
                return ValueTask.FromResult(0L);
            }
        );

        var result = await new LoadRun(
            load,
            Plan(clients: 1) with
            {
                Total = 10,
                RatePerSecond = 1000,
                Pace = Pace.SharedTurns,
            }
        ).RunAsync(CancellationToken.None);

        result.Done.Should().Be(10);
        result.Latency.Micros(100).Should().BeInRange(50_000, 50_100);
        result.Latency.Micros(75).Should().BeInRange(1_999, 2_002);
        Assert.Equal(0.068, result.Seconds, precision: 6);
    }

    [Fact]
    public async Task Run_ThatFinishesCalls_MeasuresWhatWasUnderWayWhenTheTimeWasOver()
    {
        var called = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var answer = new TaskCompletionSource<long>(TaskCreationOptions.RunContinuationsAsynchronously);
        var load = new FakeWorkload(
            (_, _, token) =>
            {
                called.TrySetResult();
                return new ValueTask<long>(answer.Task.WaitAsync(token));
            }
        );

        // The measurement begins while the call is in flight, and ends at once.
        var plan = Plan(clients: 1) with
        {
            WarmUp = TimeSpan.FromTicks(1),
            Duration = TimeSpan.Zero,
            FinishesCalls = true,
            OnMeasuring = begins => called.Task.Wait(begins ? Timeout.Infinite : 0),
        };
        var run = new LoadRun(load, plan).RunAsync(CancellationToken.None);
        answer.SetResult(9);
        var result = await run;

        (result.Done, result.BytesReceived).Should().Be((1, 9L));
    }

    [Fact]
    public async Task Run_WithoutAWarmUp_CountsEveryCall()
    {
        var calls = 0;
        var load = new FakeWorkload((_, _, _) => new ValueTask<long>(Interlocked.Increment(ref calls)));
        // OnMeasuring blocks briefly, so that a client that was started too early would make an uncounted call.
        var plan = Plan(clients: 1) with
        {
            WarmUp = TimeSpan.Zero,
            Duration = TimeSpan.Zero,
            FinishesCalls = true,
            OnMeasuring = _ => SpinWait.SpinUntil(() => Volatile.Read(ref calls) > 0, 100),
        };

        (await new LoadRun(load, plan).RunAsync(CancellationToken.None)).Done.Should().Be(calls);
    }

    // The call fails after the caller's token is cancelled, but before the run's linked token is.
    [Fact]
    public async Task Run_WithACallThatFailsAsTheRunIsCancelled_KeepsWhatItMeasured()
    {
        using var stop = new CancellationTokenSource();
        var called = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var answer = new TaskCompletionSource<long>();
        var load = new FakeWorkload(
            (_, call, _) =>
            {
                if (call == 0)
                    return ValueTask.FromResult(0L);
                called.TrySetResult();
                return new ValueTask<long>(answer.Task);
            }
        );

        var run = new LoadRun(load, Plan(clients: 1) with { Total = long.MaxValue, FinishesCalls = true }).RunAsync(
            stop.Token
        );
        await called.Task;
        // Callbacks run in reverse order of registration.
        using var first = stop.Token.Register(() =>
            answer.SetException(new GrpcException(StatusCode.Unavailable, "gone"))
        );
        await stop.CancelAsync();
        var result = await run;

        result.Done.Should().Be(1);
        result.Failures.Should().BeEmpty();
    }

    [Fact]
    public async Task Run_WhoseClientsAreSlowToCreate_DoesNotMeasureThatTime()
    {
        var load = new FakeWorkload(static (_, _, _) => ValueTask.FromResult(0L))
        {
            OnNewClient = () => _time.Advance(TimeSpan.FromSeconds(1)),
        };

        var result = await new LoadRun(load, Plan(clients: 3) with { Total = 3 }).RunAsync(CancellationToken.None);

        result.Seconds.Should().Be(0);
    }

    [Fact]
    public async Task Run_ThatFinishesCalls_GivesUpOnAFrozenServer()
    {
        var called = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var load = new FakeWorkload(
            (_, _, token) =>
            {
                called.SetResult();
                return new ValueTask<long>(new TaskCompletionSource<long>().Task.WaitAsync(token));
            }
        );
        var plan = Plan(clients: 1) with { FinishesCalls = true, FinishTimeMax = TimeSpan.Zero };
        var run = new LoadRun(load, plan).RunAsync(CancellationToken.None);
        await called.Task;

        _time.Advance(plan.Duration);

        (await run.WaitAsync(Timeouts.Shorter)).UnansweredMicros.Should().Be(plan.Duration.TotalMicroseconds);
    }

    private LoadPlan Plan(int clients) =>
        new()
        {
            Channels = [_channel],
            Clients = clients,
            Time = _time,
        };
}
