using KvStore.Grpc.Client;
using KvStore.Testing;

namespace KvStore.Load.Tests;

[Trait("Tier", "e2e")]
public sealed class WatchRunTests
{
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
