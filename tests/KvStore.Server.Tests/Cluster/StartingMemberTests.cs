using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// A starting member accepts clients only once it can answer them. Clients that arrive earlier try the next member.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class StartingMemberTests
{
    private static readonly Metadata _wantsLeader = new() { { "hasleader", "true" } };

    /// <summary>
    /// A client whose watch requires a leader reconnects as soon as the member accepts it. It must never get "no
    /// leader".
    /// </summary>
    [Fact]
    public async Task WatchThatWantsALeader_OnMembersThatRestart_IsOnlyEverDisconnected()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3);
        foreach (var member in cluster.Members)
        {
            using var limit = new CancellationTokenSource(Timeouts.Usual);
            var (channel, watch) = await WatchAsync(cluster, member, limit.Token);
            await member.TerminateAsync();
            await Awaiting(async () => (await watch.MoveNextAsync(limit.Token)).Should().BeTrue())
                .Should()
                .ThrowExactlyAsync<GrpcException>();
            watch.Dispose();
            channel.Dispose();

            member.Start();
            (channel, watch) = await WatchAsync(cluster, member, limit.Token);
            await channel.PutAsync("watched", member.Name);
            (await watch.MoveNextAsync(limit.Token)).Should().BeTrue();
            watch.Current.Events.Single().Kv.Value.ToStringUtf8().Should().Be(member.Name);
            watch.Dispose();
            channel.Dispose();
        }
    }

    /// <summary>
    /// Without a quorum a new member accepts connections, but answers none, and never runs their writes. Its health
    /// endpoint shows why, and a signal stops it.
    /// </summary>
    [Fact]
    public async Task MemberWithoutALeader_HoldsConnectionsShowsItsHealthAndStops()
    {
        var metrics = string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{FreePorts.Take(1)[0]}");
        using var cluster = await ProcessCluster.MakeAsync(
            new() { Flags = name => name == "m1" ? ["--listen-metrics-urls", metrics] : [] }
        );
        var alone = cluster.Members[0];
        var second = cluster.Members[1];
        alone.Start();
        using var http = new HttpClient();
        await UntilAnsweredAsync(http, new Uri(metrics + "/health"), HttpStatusCode.ServiceUnavailable);
        (await http.GetStringAsync(new Uri(metrics + "/metrics"))).Should().Contain("etcd");
        await Until.TrueAsync(async () => await ConnectAsync(alone) == SocketError.Success);
        using var put = new StringContent("""{"key":"a2V5"}""");
        var held = http.PostAsync(new Uri($"http://{alone.Endpoint}/v3/kv/put"), put);
        var read = await cluster.Ctl(alone).RunAsync("get", "key", "--consistency=s", "--command-timeout=1s");
        read.ExitCode.Should().NotBe(0);
        held.IsCompleted.Should().BeFalse();
        alone.Process.Errors.Should().NotContain("ready to serve");

        second.Start();
        await Awaiting(() => held).Should().ThrowAsync<HttpRequestException>();
        await alone.UntilReadyAsync(Timeouts.Usual);
        (await cluster.Ctl(alone).RunAsync("get", "key")).Output.Should().BeEmpty();
        (await ConnectAsync(alone)).Should().Be(SocketError.Success);
        await UntilAnsweredAsync(http, new Uri(metrics + "/health"), HttpStatusCode.OK);

        // Restart the member without a quorum. SIGTERM must still stop it cleanly and soon.
        await second.KillAsync();
        await alone.KillAsync();
        alone.Start();
        await UntilAnsweredAsync(http, new Uri(metrics + "/health"), HttpStatusCode.ServiceUnavailable);
        alone.Process.Errors.Should().NotContain("ready to serve");
        alone.Process.Signal(ChildProcess.SignalTerminate);
        await alone.Process.WaitForExitAsync(TimeSpan.FromSeconds(10));
        alone.Process.ExitCode.Should().Be(0);
        alone.Process.Errors.Should().Contain("closed the member");
    }

    /// <summary>
    /// Opens a watch and waits for its confirmation. Retries failed connections, while any other error fails the test.
    /// </summary>
    private static async Task<(GrpcChannel Channel, DuplexCall<WatchRequest, WatchResponse> Watch)> WatchAsync(
        ProcessCluster cluster,
        ServerProcess member,
        CancellationToken limit
    )
    {
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(2));
        while (true)
        {
            var channel = cluster.Connect(member);
            var watch = channel.Duplex<WatchRequest, WatchResponse>(
                GrpcPaths.Watch,
                WatchResponse.Parser,
                new CallOptions { Headers = _wantsLeader },
                limit
            );
            try
            {
                await watch.WriteAsync(
                    new WatchRequest
                    {
                        CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("watched") },
                    },
                    limit
                );
                (await watch.MoveNextAsync(limit)).Should().BeTrue();
                (watch.Current is { Created: true, Canceled: false }).Should().BeTrue(watch.Current.CancelReason);
                return (channel, watch);
            }
            catch (GrpcException refusal)
            {
                refusal.Message.Should().NotContain("etcdserver");
                watch.Dispose();
                channel.Dispose();
            }

            await poll.WaitForNextTickAsync(limit);
        }
    }

    private static async Task UntilAnsweredAsync(HttpClient http, Uri url, HttpStatusCode status)
    {
        using var limit = new CancellationTokenSource(Timeouts.Usual);
        await Until.TrueAsync(IsAnsweredAsync, interval: TimeSpan.FromMilliseconds(20), cancellationToken: limit.Token);

        async Task<bool> IsAnsweredAsync()
        {
            try
            {
                using var answer = await http.GetAsync(url, limit.Token);
                return answer.StatusCode == status;
            }
            catch (HttpRequestException)
            {
                // The member does not listen yet.
                return false;
            }
        }
    }

    private static async Task<SocketError> ConnectAsync(ServerProcess member)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(IPAddress.Loopback, member.ClientPort);
            return SocketError.Success;
        }
        catch (SocketException refusal)
        {
            return refusal.SocketErrorCode;
        }
    }
}
