using System.Net;
using System.Net.Sockets;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>
/// Transient failures are retried with backoff, and the final error names the endpoint and the cause.
/// </summary>
public sealed class OutageTests
{
    private readonly SkippedPauses _time = new();

    [Theory]
    [InlineData(null)]
    [InlineData("user")]
    public async Task NoServer_IsTriedWithABackOff_AndNamedInErrorAndLog(string? user)
    {
        var endpoint = $"127.0.0.1:{FreePorts.Take(1)[0]}";
        using var log = new KeptLog();
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [endpoint],
                User = user,
                Password = user,
                Time = _time,
                LoggerFactory = log,
            }
        );
        var late = (
            await Awaiting(() => client.Kv.PutAsync("key", "value")).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        late.Message.Should().Be($"context deadline exceeded ({endpoint}: connect: connection refused)");
        (late.Code, late.NeverSent, late.Endpoint, ConnectionFailure.Of(late)!.Cause)
            .Should()
            .Be((StatusCode.DeadlineExceeded, true, endpoint, ConnectionCause.Network));
        _time.Pauses.Take(6).Should().BeInAscendingOrder();
        _time.Pauses.Should().HaveCountLessThan(45).And.OnlyContain(pause => pause <= TimeSpan.FromSeconds(1));
        log.Lines.Where(static line => line.StartsWith("Warning", StringComparison.Ordinal))
            .Should()
            .Equal(
                $"Warning: Cannot connect to {endpoint}: connect: connection refused",
                $"Warning: /etcdserverpb.KV/Put failed: {late.Message}"
            );
    }

    /// <summary>
    /// A container's published port closes every connection while the server inside starts. The client must not mistake
    /// that for a wrong URL scheme.
    /// </summary>
    [Theory]
    [InlineData("http")]
    [InlineData("https")]
    public async Task Port_ThatClosesEveryConnection_IsAnOutage(string scheme)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        _ = Task.Run(async () =>
        {
            while (true)
                (await listener.AcceptSocketAsync()).Dispose();
        });
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [$"{scheme}://{listener.LocalEndpoint}"],
                Time = _time,
                CallTimeout = TimeSpan.FromSeconds(1),
            }
        );
        (await Awaiting(() => client.Kv.GetAsync("key")).Should().ThrowExactlyAsync<GrpcException>())
            .Which.Code.Should()
            .Be(StatusCode.DeadlineExceeded);
    }

    [Fact]
    public void RefusedCertificate_AfterTheOptionsHaveWorked_IsAnOutage()
    {
        var endpoint = EndpointName.Parse("https://member.invalid");
        var options = new KvClientOptions { Endpoints = [endpoint.Text] };
        var reachability = new Reachability(options, options.Endpoints, new Telemetry(options));
        var refused = new ConnectionFailure(endpoint.Text, ConnectionCause.ServerCertificate, "expired");
        reachability.OnDialed(endpoint, refused);
        Invoking(() => reachability.ThrowIfMisconfigured(last: null)).Should().Throw<KvConfigurationException>();

        reachability.OnDialed(endpoint, failure: null);
        reachability.OnDialed(endpoint, refused);
        Invoking(() => reachability.ThrowIfMisconfigured(last: null)).Should().NotThrow();
    }

    [Fact]
    public async Task Read_WithoutALeader_IsTriedWithABackOff_AndKeepsTheServersText()
    {
        await using var member = await ScriptedMember.StartAsync(service =>
            service.Unary(ScriptedMember.Range, (_, _) =>
                throw ScriptedMember.Refusal(new GrpcStatus(StatusCode.Unavailable, "etcdserver: no leader"))
            )
        );
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [member.Endpoint],
                Time = _time,
                CallTimeout = null,
            }
        );
        var failed = (
            await Awaiting(() => client.Kv.GetAsync("key")).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        (failed.Message, failed.Endpoint).Should().Be(("etcdserver: no leader", member.Endpoint));
        _time.Pauses.Should().HaveCount(99).And.Subject.Take(8).Should().BeInAscendingOrder();
    }

    [Fact]
    public async Task Write_WithoutALeader_IsLoggedWithTheEndpoint()
    {
        await using var member = await ScriptedMember.StartAsync(service =>
            service.Unary(ScriptedMember.Put, (_, _) =>
                throw ScriptedMember.Refusal(new GrpcStatus(StatusCode.Unavailable, "etcdserver: no leader"))
            )
        );
        using var log = new KeptLog();
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [member.Endpoint],
                Time = _time,
                LoggerFactory = log,
            }
        );
        await Awaiting(() => client.Kv.PutAsync("key", "value"))
            .Should()
            .ThrowExactlyAsync<GrpcException>()
            .WithMessage("etcdserver: no leader");
        log.Lines.Should()
            .Contain($"Warning: /etcdserverpb.KV/Put failed: etcdserver: no leader (at {member.Endpoint})");
    }

    [Fact]
    public async Task Write_ThatTimesOutAtAMember_NamesIt_AndMayBeWritten()
    {
        await using var member = await ScriptedMember.StartAsync(service =>
            service.Unary(ScriptedMember.Put, (_, _) =>
                throw ScriptedMember.Refusal(new GrpcStatus(StatusCode.DeadlineExceeded, "context deadline exceeded"))
            )
        );
        using var client = new KvClient(member.Endpoint);
        var late = (
            await Awaiting(() => client.Kv.PutAsync("key", "value")).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        late.Message.Should().StartWith($"context deadline exceeded ({member.Endpoint}: connected, but no answer");
        late.NeverSent.Should().BeFalse();
    }

    [Fact]
    public async Task Session_WhoseGrantWaitedLongerThanItsTime_IsRenewedBeforeItOpens()
    {
        var time = new FakeTimeWithRealTimers();
        var renewals = 0;
        await using var member = await ScriptedMember.StartAsync(service =>
            service
                .Unary(ScriptedMember.Grant, (_, _) =>
                {
                    time.Advance(TimeSpan.FromHours(2));
                    return new LeaseGrantResponse { ID = 7, TTL = 3600 };
                })
                .Duplex(ScriptedMember.KeepAlive, async (requests, answers, call) =>
                {
                    while (await requests.MoveNext(call.CancellationToken))
                    {
                        renewals++;
                        await answers.WriteAsync(new LeaseKeepAliveResponse { ID = 7, TTL = 3600 });
                    }
                })
        );
        using var client = new KvClient(new KvClientOptions { Endpoints = [member.Endpoint], Time = time });
        await using var session = await client.OpenSessionAsync(TimeSpan.FromHours(1));
        renewals.Should().Be(1);
    }
}
