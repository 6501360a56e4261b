using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace KvStore.Client.Tests;

/// <summary>
/// A client from dependency injection reports to the host's logger and meters, and emits tracing spans.
/// </summary>
public sealed class TelemetryTests : IDisposable
{
    private static readonly GrpcStatus _leaderChanged = new(StatusCode.Unavailable, "etcdserver: leader changed");

    private readonly KeptLog _log = new();
    private readonly MeterListener _meters = new();
    private readonly ConcurrentQueue<string> _measured = new();

    public void Dispose() => _meters.Dispose();

    [Fact]
    public async Task RepeatedRead_IsOneSpanAndOneOperation_WithTwoAttempts()
    {
        var parents = new ConcurrentQueue<string?>();
        await using var member = await ScriptedMember.StartAsync(service =>
            service.Unary(ScriptedMember.Range, (_, call) =>
            {
                parents.Enqueue(call.RequestHeaders.GetValue("traceparent"));
                return parents.Count == 1 ? throw ScriptedMember.Refusal(_leaderChanged) : new RangeResponse();
            })
        );
        await using var services = Services(member);
        using var request = new Activity("request").Start();
        var spans = new List<Activity>();
        using var listener = Listen(request, spans);

        await services.GetRequiredService<IKvClient>().Kv.GetAsync("secret");

        var span = spans.Should().ContainSingle().Which;
        (span.DisplayName, span.Kind, span.ParentId, span.Status)
            .Should()
            .Be(("Range", ActivityKind.Client, request.Id, ActivityStatusCode.Unset));
        parents.Should().Equal(span.Id, span.Id);
        var server = $"server.address=127.0.0.1 server.port={new Uri(member.Endpoint).Port}";
        const string Database = "db.operation.name=Range db.response.status_code=OK db.system.name=kvstore";
        static string Rpc(string code) =>
            $"rpc.method=etcdserverpb.KV/Range rpc.response.status_code={code} rpc.system.name=grpc";
        Text(span.TagObjects).Should().Be($"{Database} {Rpc("OK")} {server}");
        _measured
            .Should()
            .Equal(
                $"rpc.client.call.duration error.type=UNAVAILABLE {Rpc("UNAVAILABLE")} {server}",
                $"rpc.client.call.duration {Rpc("OK")} {server}",
                $"db.client.operation.duration {Database} {server}"
            );
        _log.Lines.Should()
            .Contain("Debug: Trying /etcdserverpb.KV/Range again after: etcdserver: leader changed")
            .And.NotContainMatch("*secret*");
    }

    [Fact]
    public async Task RefusedCall_IsAFailedSpan_AndNoWarning()
    {
        await using var member = await ScriptedMember.StartAsync(service =>
            service.Unary(ScriptedMember.Put, (_, _) =>
                throw ScriptedMember.Refusal(new GrpcStatus(StatusCode.NotFound, LeaseCalls.NotFound))
            )
        );
        await using var services = Services(member);
        using var request = new Activity("request").Start();
        var spans = new List<Activity>();
        using var listener = Listen(request, spans);

        await Awaiting(() => services.GetRequiredService<IKvClient>().Kv.PutAsync("key", "value"))
            .Should()
            .ThrowExactlyAsync<GrpcException>();

        var span = spans.Should().ContainSingle().Which;
        (span.Status, span.StatusDescription, (string?)span.GetTagItem("error.type"))
            .Should()
            .Be((ActivityStatusCode.Error, LeaseCalls.NotFound, "NOT_FOUND"));
        _log.Lines.Should().NotContainMatch("Warning*");
    }

    [Fact]
    public async Task BrokenWatchAndLostSession_AreLoggedAndCounted()
    {
        await using var member = await ScriptedMember.StartAsync(service =>
            service
                .Unary(ScriptedMember.Grant, (_, _) => new LeaseGrantResponse { ID = 7, TTL = 1 })
                .Duplex(ScriptedMember.KeepAlive, async (requests, answers, call) =>
                {
                    while (await requests.MoveNext(call.CancellationToken))
                        await answers.WriteAsync(new LeaseKeepAliveResponse { ID = 7, TTL = 0 });
                })
                .Duplex(ScriptedMember.Watch, async (requests, answers, call) =>
                {
                    await requests.MoveNext(call.CancellationToken);
                    await answers.WriteAsync(
                        new WatchResponse
                        {
                            Created = true,
                            Header = new ResponseHeader { Revision = 4 },
                        }
                    );
                    throw ScriptedMember.Refusal(_leaderChanged);
                })
        );
        await using var services = Services(member);
        var client = services.GetRequiredService<IKvClient>();
        await using var watch = await client.Watch.StartAsync("key");
        _ = watch.ReadAsync().AsTask();
        await using var session = await client.OpenSessionAsync(TimeSpan.FromSeconds(1));

        await _log.UntilAsync(
            "Information: A watch was interrupted and will continue at revision 5: etcdserver: leader changed"
        );
        await _log.UntilAsync($"Warning: The session with lease {session.Lease} was lost");
        _measured.Should().Contain(["kvstore.client.watch.interruptions", "kvstore.client.session.losses"]);
    }

    /// <summary>
    /// The test opens a watch and never reads it. That keeps the client from closing its connection after the server
    /// stops, so the endpoint still looks connected.
    /// </summary>
    [Fact]
    public async Task Attempt_ThatWasNeverSent_IsNotMeasured()
    {
        await using var server = await TestServer.KvStoreTestServer.StartAsync();
        await using var services = Services(new KvClientOptions { Endpoints = [server.Endpoint] });
        var client = services.GetRequiredService<IKvClient>();
        await using var watch = await client.Watch.StartAsync("key");
        await server.StopAsync();
        using var stop = new CancellationTokenSource();
        var first = client.Kv.GetAsync("key", cancellationToken: stop.Token);
        await _log.UntilAsync("Cannot connect");
        await stop.CancelAsync();
        await Awaiting(() => first).Should().ThrowAsync<OperationCanceledException>();
        _measured.Clear();

        var failures = _log.Lines.Count(static line => line.Contains("Trying", StringComparison.Ordinal));
        var second = client.Kv.GetAsync("key");
        await Until.TrueAsync(() =>
            _log.Lines.Count(static line => line.Contains("Trying", StringComparison.Ordinal)) > failures
        );

        _measured.Should().NotContainMatch("rpc.client.call.duration*");
        await server.RestartAsync();
        await second;
    }

    private ServiceProvider Services(ScriptedMember member) =>
        Services(
            new KvClientOptions
            {
                Endpoints = [member.Endpoint],
                ConnectTimeout = Timeouts.Usual,
                Time = new FakeTimeWithRealTimers(),
            }
        );

    private ServiceProvider Services(KvClientOptions options)
    {
        var services = new ServiceCollection()
            .AddLogging(logging => logging.AddProvider(_log).AddFilter(KvClient.TelemetryName, LogLevel.Debug))
            .AddMetrics()
            .AddKvClient(options)
            .BuildServiceProvider();
        var factory = services.GetRequiredService<IMeterFactory>();
        _meters.InstrumentPublished = (instrument, listener) =>
        {
            if (instrument.Meter.Scope == factory && instrument.Meter.Name == "KvStore.Client")
                listener.EnableMeasurementEvents(instrument);
        };
        _meters.SetMeasurementEventCallback<double>(
            (instrument, _, tags, _) => _measured.Enqueue($"{instrument.Name} {Text(tags.ToArray())}")
        );
        _meters.SetMeasurementEventCallback<long>((instrument, _, _, _) => _measured.Enqueue(instrument.Name));
        _meters.Start();
        return services;
    }

    // Other tests make calls at the same time, so the listener collects only the tracing spans under the given parent.
    private static ActivityListener Listen(Activity parent, List<Activity> spans)
    {
        var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == "KvStore.Client",
            Sample = (ref _) =>
                Activity.Current == parent ? ActivitySamplingResult.AllDataAndRecorded : ActivitySamplingResult.None,
            ActivityStopped = spans.Add,
        };
        ActivitySource.AddActivityListener(listener);
        return listener;
    }

    private static string Text(IEnumerable<KeyValuePair<string, object?>> tags) =>
        string.Join(' ', tags.Select(static tag => $"{tag.Key}={tag.Value}").Order(StringComparer.Ordinal));
}
