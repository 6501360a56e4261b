using System.Collections.Concurrent;
using System.Diagnostics;
using KvStore.Testing;
using KvStore.TestServer;

namespace KvStore.Client.Tests;

/// <summary>
/// Counts the calls of locks by their spans. It runs alone, because a listener changes all calls of the process.
/// </summary>
[Collection(nameof(LockCostTests))]
[CollectionDefinition(nameof(LockCostTests), DisableParallelization = true)]
public sealed class LockCostTests : IDisposable
{
    private readonly ConcurrentQueue<Activity> _spans = [];
    private readonly ActivityListener _listener;

    public LockCostTests()
    {
        _listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == KvClient.TelemetryName,
            Sample = static (ref _) => ActivitySamplingResult.AllData,
            ActivityStopped = _spans.Enqueue,
        };
        ActivitySource.AddActivityListener(_listener);
    }

    public void Dispose() => _listener.Dispose();

    [Fact]
    public async Task FreeLock_MakesTwoCalls_AndAHandOverOneMore()
    {
        await using var server = await KvStoreTestServer.StartAsync();
        using var client = new KvClient(server.Endpoint);
        await using var first = await client.OpenSessionAsync(TimeSpan.FromHours(1));
        await using var second = await client.OpenSessionAsync(TimeSpan.FromHours(1));
        using var request = new Activity("request").Start();

        var held = await first.LockAsync("lock");
        CallsOf(request).Should().Be(1);
        var waiting = second.LockAsync("lock");
        await Until.TrueAsync(() => CallsOf(request) >= 2);
        await held.DisposeAsync();
        await (await waiting).DisposeAsync();

        CallsOf(request).Should().Be(5);
    }

    [Fact]
    public async Task HeldLock_AddsNoSpansToTheRequestThatTookIt()
    {
        await using var server = await KvStoreTestServer.StartAsync(
            new KvStoreTestServerOptions { IsClockFrozen = true }
        );
        using var client = new KvClient(server.Endpoint);
        await using var session = await client.OpenSessionAsync(TimeSpan.FromSeconds(3));
        using var request = new Activity("request").Start();
        await using var held = await session.TryLockAsync("lock");
        request.Stop();

        var port = new Uri(server.Endpoint).Port;
        await Until.TrueAsync(() => _spans.Count(span => Equals(span.GetTagItem("server.port"), port)) >= 3);

        CallsOf(request).Should().Be(1);
    }

    private int CallsOf(Activity request) => _spans.Count(span => span.TraceId == request.TraceId);
}
