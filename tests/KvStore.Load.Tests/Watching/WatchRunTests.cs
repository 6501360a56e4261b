using KvStore.Grpc.Client;
using KvStore.Testing;

namespace KvStore.Load.Tests;

[Trait("Tier", "e2e")]
public sealed class WatchRunTests
{
    [Fact]
    public async Task Events_OfTheWarmUp_AreNotMeasured()
    {
        using var cluster = await ProcessCluster.StartAsync(new() { Members = 1 });
        var channel = cluster.ChannelOf(cluster.Members[0]);
        var clock = new FakeTimeProvider();
        var watchers = new WatchPlan
        {
            Channels = [channel],
            Watchers = 2,
            Streams = 1,
            Prefix = "w/",
        };
        var writers = new LoadPlan
        {
            Channels = [channel],
            Clients = 1,
            Time = clock,
            WarmUp = TimeSpan.FromHours(1),
            Duration = TimeSpan.FromDays(30),
        };
        var run = new WatchRun(watchers, writers, new KeySpace(), new CallOptions());
        using var stop = new CancellationTokenSource();
        Task AdvanceUntilAsync(TimeSpan step, Func<bool> isReached) =>
            Until.TrueAsync(() =>
            {
                clock.Advance(step);
                return isReached();
            });

        var running = run.RunAsync(stop.Token);
        await AdvanceUntilAsync(TimeSpan.FromMilliseconds(10), () => run.Events.Total >= 10);
        run.Events.Done.Should().Be(0);
        await AdvanceUntilAsync(TimeSpan.FromMinutes(2), () => run.Events.Done > 0);
        await stop.CancelAsync();
        await AdvanceUntilAsync(TimeSpan.FromMilliseconds(10), () => running.IsCompleted);

        (await running).Events.DoneUnmeasured.Should().BeGreaterThanOrEqualTo(10);
    }

    [Fact]
    public async Task ServerThatDies_IsAFailureOfEachStream_AndWhatCameBeforeIsKept()
    {
        using var folder = new TestFolder();
        using var server = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        server.Start();
        await server.UntilReadyAsync();
        using var watching = new GrpcChannel(server.Endpoint);
        using var writing = new GrpcChannel(server.Endpoint);
        var run = new WatchRun(
            new WatchPlan
            {
                Channels = [watching],
                Watchers = 4,
                Streams = 2,
                Prefix = "w/",
            },
            new LoadPlan
            {
                Channels = [writing],
                Clients = 1,
                Duration = TimeSpan.FromHours(1),
            },
            new KeySpace(),
            new CallOptions { Repeat = RepeatRule.Never }
        );
        using var stop = new CancellationTokenSource();

        var running = run.RunAsync(stop.Token);
        SpinWait.SpinUntil(() => run.Events.Done > 0, Timeouts.Shorter).Should().BeTrue();
        await server.KillAsync();
        SpinWait
            .SpinUntil(() => run.Events.Result("watch").Failures.Values.Sum() == 2, Timeouts.Shorter)
            .Should()
            .BeTrue();
        await stop.CancelAsync();
        var result = await running;

        result.Events.Done.Should().BeGreaterThan(0);
        result.Events.Failures.Should().ContainSingle().Which.Key.Should().StartWith("Unavailable: ");
    }
}
