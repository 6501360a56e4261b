using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.TestServer.Tests;

public sealed class KvStoreTestServerTests : ServerFixture
{
    private int Port => new Uri(Server.Endpoint).Port;

    [Fact]
    public async Task Start_ManyAtOnce_ShareNothing()
    {
        var servers = await Task.WhenAll(Enumerable.Range(0, 16).Select(_ => KvStoreTestServer.StartAsync()));
        foreach (var server in servers)
        {
            using var client = new KvClient(server.Endpoint);
            (await client.Kv.PutAsync("key", "value")).Revision.Value.Should().Be(2);
            (await client.Cluster.ListAsync(new MemberListRequest()))
                .Members.Single()
                .ClientURLs.Should()
                .Equal(server.Endpoint);
            await server.DisposeAsync();
        }
    }

    [Fact]
    public async Task WebPage_OfAnotherOrigin_IsRefused()
    {
        using var page = new HttpClient { DefaultRequestHeaders = { { "Origin", "https://stranger.example" } } };
        using var put = new StringContent("""{"key":"aw=="}""");

        using var answer = await page.PostAsync(new Uri($"{Server.Endpoint}/v3/kv/put"), put);

        answer.StatusCode.Should().Be(HttpStatusCode.Forbidden);
    }

    [Fact]
    public Task Start_PortInUse_NamesTheAddress() =>
        Awaiting(() => KvStoreTestServer.StartAsync(new KvStoreTestServerOptions { Port = Port }))
            .Should()
            .ThrowAsync<IOException>()
            .WithMessage($"cannot listen on 127.0.0.1:{Port}: *");

    [Fact]
    public async Task Advance_FrozenClock_EndsALeaseExactlyOnTime()
    {
        var began = Server.Clock.GetUtcNow();
        await PutWithLeaseAsync(Client, "key");
        await Server.AdvanceAsync(Minute - OneTick);
        (await ValueAsync("key")).Should().Be("leased");
        await Server.AdvanceAsync(OneTick);
        (await ValueAsync("key")).Should().BeNull();
        Server.Clock.GetUtcNow().Should().Be(began + Minute);
    }

    [Fact]
    public async Task Advance_MoreLeasesThanOneGroupOfRevocations_EndsAll()
    {
        await Parallel.ForAsync(0, 1100, async (_, stop) => await Client.Lease.GrantAsync(Minute, stop));
        await Server.AdvanceAsync(Minute);
        (await Client.Lease.ListAsync()).Leases.Should().BeEmpty();
    }

    [Fact]
    public async Task Advance_DuringCalls_TimesNoCallOut()
    {
        for (var round = 0; round < 20; round++)
            await Task.WhenAll(
                Client.Kv.PutAsync($"{round}", ""),
                ValueAsync("key"),
                Server.AdvanceAsync(TimeSpan.FromDays(365))
            );
        (await Client.Kv.CountAsync(KeyRange.All)).Should().Be(20);
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(long.MaxValue)]
    public Task Advance_InvalidTime_IsRefused(long ticks) =>
        Awaiting(() => Server.AdvanceAsync(TimeSpan.FromTicks(ticks)))
            .Should()
            .ThrowAsync<ArgumentOutOfRangeException>();

    [Fact]
    public async Task Clock_NotFrozen_EndsLeasesByItself()
    {
        await using var server = await KvStoreTestServer.StartAsync();
        using var client = new KvClient(server.Endpoint);
        var put = await PutWithLeaseAsync(client, "key");
        await server.AdvanceAsync(Minute - TimeSpan.FromSeconds(0.5));
        (await NextEventAsync(client, put)).Kind.Should().Be(WatchEventKind.Delete);
    }

    [Fact]
    public async Task Stop_ThenRestart_KeepsPortDataAndWatches()
    {
        // The value is larger than a segment of the test server's log.
        var large = new string('x', 200_000);
        var change = NextEventAsync(Client, await Client.Kv.PutAsync("key", large));
        await PutWithLeaseAsync(Client, "leased");

        await Server.StopAsync();
        await Server.StopAsync();
        using var probe = new TcpClient();
        // If a port is bound but does not listen, macOS lets a connection time out instead of refusing it.
        if (!OperatingSystem.IsMacOS())
            await Awaiting(() => probe.ConnectAsync(IPAddress.Loopback, Port)).Should().ThrowAsync<SocketException>();
        var read = ValueAsync("key");
        await Server.AdvanceAsync(10 * Minute);
        await Server.RestartAsync();

        (await read).Should().Be(large);
        await Client.Kv.PutAsync("key", "new");
        (await change).Entry.Value.ToString().Should().Be("new");
        await Server.AdvanceAsync(Minute);
        (await ValueAsync("leased")).Should().NotBeNull();
        await Server.AdvanceAsync(TimeSpan.FromSeconds(1));
        (await ValueAsync("leased")).Should().BeNull();
    }

    [Fact]
    public async Task Restart_DuringWrites_KeepsAllThatWereAcknowledged()
    {
        for (var round = 0; round < 3; round++)
        {
            var puts = Enumerable
                .Range(0, 30)
                .Select(number => $"{round}/{number}")
                .ToDictionary(key => key, key => (Task)Client.Kv.PutAsync(key, key));
            await await Task.WhenAny(puts.Values);
            await Server.RestartAsync();
            await Task.WhenAll(puts.Values)
                .ConfigureAwait(
                    ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
                );
            foreach (var (key, _) in puts.Where(put => put.Value.IsCompletedSuccessfully))
                (await ValueAsync(key)).Should().Be(key);
        }
    }

    [Fact]
    public async Task Restart_Disposed_IsRefused()
    {
        await Server.DisposeAsync();
        await Awaiting(() => Server.RestartAsync()).Should().ThrowAsync<ObjectDisposedException>();
    }

    [Fact]
    public async Task Authentication_Enabled_WorksWithTheClockAndRestarts()
    {
        await Client.Auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "secret" });
        await Client.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await Client.Auth.EnableAsync(new AuthEnableRequest());
        await Server.RestartAsync();
        await Awaiting(() => ValueAsync("key"))
            .Should()
            .ThrowAsync<GrpcException>()
            .WithMessage("*user name is empty*");

        using var root = new KvClient(Client.Options with { User = "root", Password = "secret" });
        await PutWithLeaseAsync(root, "key");
        await Server.AdvanceAsync(60 * Minute);
        (await root.Kv.GetAsync("key")).Should().BeNull();
    }

    [Fact]
    public async Task Maintenance_CompactDefragmentAndSnapshot_Work()
    {
        await Client.Kv.PutAsync("key", "first value");
        await Client.Kv.CompactAsync((await Client.Kv.PutAsync("key", "second value")).Revision, isPhysical: true);
        await Client.Maintenance.DefragmentAsync();
        byte[] snapshot = [.. (await Client.Maintenance.SnapshotAsync().ToListAsync()).SelectMany(part => part.Blob)];
        snapshot[^32..].Should().Equal(SHA256.HashData(snapshot.AsSpan(..^32)));
        snapshot.AsSpan().IndexOf("second value"u8).Should().BePositive();
        snapshot.AsSpan().IndexOf("first value"u8).Should().BeNegative();
    }

    [Fact]
    public async Task Membership_AddOrRemove_IsRefused()
    {
        var self = (await Client.Maintenance.StatusAsync()).Leader;
        await Awaiting(() => Client.Cluster.AddAsync(new MemberAddRequest { PeerURLs = { Server.Endpoint } }))
            .Should()
            .ThrowAsync<GrpcException>()
            .WithMessage("*cannot have other members*");
        await Awaiting(() => Client.Cluster.JoinAsync(new()))
            .Should()
            .ThrowAsync<GrpcException>()
            .WithMessage("*cannot have other members*");
        await Awaiting(() => Client.Cluster.RemoveAsync(new MemberRemoveRequest { ID = self }))
            .Should()
            .ThrowAsync<GrpcException>();
        (await Client.Kv.PutAsync("key", "value")).Revision.Value.Should().Be(2);
    }

    [Fact]
    public async Task Http_GatewayHealthAndMetrics_AreServed()
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false })
        {
            BaseAddress = new Uri(Server.Endpoint),
        };
        (
            await http.PostAsync("/v3/kv/put", new StringContent("""{"key":"YQ==","value":"Yg=="}"""))
        ).EnsureSuccessStatusCode();
        (await ValueAsync("a")).Should().Be("b");
        (await http.GetStringAsync("/health")).Should().Contain("\"health\":\"true\"");
        (await http.GetStringAsync("/metrics")).Should().Contain("etcd_server_has_leader 1");
        (await http.GetAsync("/debug/vars")).StatusCode.Should().Be(HttpStatusCode.NotFound);
    }

    private static async Task<PutResult> PutWithLeaseAsync(KvClient client, string key) =>
        await client.Kv.PutAsync(key, "leased", new PutOptions { Lease = await client.Lease.GrantAsync(Minute) });

    private static async Task<WatchEvent> NextEventAsync(KvClient client, PutResult after) =>
        (
            await client
                .Watch.WatchAsync("key", new WatchOptions { From = after.Revision.Next })
                .FirstAsync(batch => !batch.IsProgress)
                .AsTask()
                .WaitAsync(Timeouts.Usual)
        ).Events[0];
}
