using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Protocol.Election;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>Tests the election service on a member that applies each proposal at once.</summary>
public sealed class ElectionServiceTests : IAsyncLifetime
{
    private const string Service = GrpcPaths.ElectionService;

    private ApiHost _host = null!;

    public async ValueTask InitializeAsync() => _host = await ApiHost.StartAsync();

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    [Fact]
    public async Task Campaign_Alone_IsElectedWithItsKey()
    {
        await GrantAsync(0xab);
        var elected = await CampaignAsync("post", 0xab, "me");
        elected.Header.Revision.Should().Be(2);
        (Text(elected.Leader.Name), Text(elected.Leader.Key), elected.Leader.Rev, elected.Leader.Lease)
            .Should()
            .Be(("post", "post/ab", 2L, 0xabL));
        var leader = await LeaderAsync("post");
        (Text(leader.Kv.Key), Text(leader.Kv.Value), leader.Header.Revision).Should().Be(("post/ab", "me", 2L));
    }

    [Fact]
    public async Task Campaign_AgainWithAnotherValue_KeepsItsPlaceAndSaysItAnew()
    {
        await GrantAsync(1);
        var first = await CampaignAsync("post", 1, "old");
        var second = await CampaignAsync("post", 1, "new");
        second.Leader.Should().Be(first.Leader);
        Text((await LeaderAsync("post")).Kv.Value).Should().Be("new");
    }

    [Fact]
    public async Task Campaign_WhileAnotherLeads_WaitsForItsResignation()
    {
        using var events = await KeyEvents.OfAsync(_host, "post/");
        await GrantAsync(1);
        await GrantAsync(2);
        var first = await CampaignAsync("post", 1, "one");
        var second = CampaignAsync("post", 2, "two");
        (await events.NextAsync()).Should().Be("PUT post/1");
        (await events.NextAsync()).Should().Be("PUT post/2");
        Text((await LeaderAsync("post")).Kv.Value).Should().Be("one");
        second.IsCompleted.Should().BeFalse();
        await _host.CallAsync<ResignResponse>(Service + "Resign", new ResignRequest { Leader = first.Leader });
        var elected = await second;
        // As in etcd, the header has the revision at which the candidate's key was created.
        (elected.Header.Revision, Text(elected.Leader.Key)).Should().Be((elected.Leader.Rev, "post/2"));
    }

    /// <summary>
    /// etcd would report a candidate as elected although its key is gone (compare L12 in failures.md).
    /// </summary>
    [Fact]
    public async Task Campaign_LeaseLostWhileWaiting_IsNotElected()
    {
        using var events = await KeyEvents.OfAsync(_host, "post/");
        await GrantAsync(1);
        await GrantAsync(2);
        var first = await CampaignAsync("post", 1, "one");
        var waiting = _host.RefusalAsync(Service + "Campaign", Campaign("post", 2, "two"));
        (await events.NextAsync()).Should().Be("PUT post/1");
        (await events.NextAsync()).Should().Be("PUT post/2");
        await _host.CallAsync<LeaseRevokeResponse>("Lease/LeaseRevoke", new LeaseRevokeRequest { ID = 2 });
        await _host.CallAsync<ResignResponse>(Service + "Resign", new ResignRequest { Leader = first.Leader });
        (await waiting).Should().Be("Unknown: election: not leader");
    }

    [Fact]
    public async Task Campaign_CallerGoesAway_GivesItsPlaceUp()
    {
        using var events = await KeyEvents.OfAsync(_host, "post/");
        await GrantAsync(1);
        await GrantAsync(2);
        await CampaignAsync("post", 1, "one");
        (await events.NextAsync()).Should().Be("PUT post/1");
        using var leaving = new CancellationTokenSource();
        var waiting = _host.Channel.UnaryAsync(
            Service + "Campaign",
            Campaign("post", 2, "two").ToByteArray(),
            new CallOptions(),
            leaving.Token
        );
        (await events.NextAsync()).Should().Be("PUT post/2");
        await leaving.CancelAsync();
        (await events.NextAsync()).Should().Be("DELETE post/2");
        await Awaiting(() => waiting).Should().ThrowAsync<Exception>();
    }

    [Fact]
    public async Task Observe_TellsLeadersAndProclamationsInOrder()
    {
        using var observer = _host.Channel.ServerStreaming(
            Service + "Observe",
            new LeaderRequest { Name = ByteString.CopyFromUtf8("post") },
            LeaderResponse.Parser
        );
        await GrantAsync(1);
        await GrantAsync(2);
        var first = await CampaignAsync("post", 1, "one");
        (await NextAsync(observer)).Should().Be("post/1 one");
        await _host.CallAsync<ProclaimResponse>(
            Service + "Proclaim",
            new ProclaimRequest { Leader = first.Leader, Value = ByteString.CopyFromUtf8("more") }
        );
        (await NextAsync(observer)).Should().Be("post/1 more");
        using var events = await KeyEvents.OfAsync(_host, "post/");
        var second = CampaignAsync("post", 2, "two");
        (await events.NextAsync()).Should().Be("PUT post/2");
        // The leader proclaims again, so its key is modified later than the waiting candidate's key. The observer must
        // still see that candidate take over.
        await _host.CallAsync<ProclaimResponse>(
            Service + "Proclaim",
            new ProclaimRequest { Leader = first.Leader, Value = ByteString.CopyFromUtf8("last") }
        );
        (await NextAsync(observer)).Should().Be("post/1 last");
        await _host.CallAsync<ResignResponse>(Service + "Resign", new ResignRequest { Leader = first.Leader });
        (await NextAsync(observer)).Should().Be("post/2 two");
        await _host.CallAsync<ResignResponse>(Service + "Resign", new ResignRequest { Leader = (await second).Leader });
        var third = await CampaignAsync("post", 1, "again");
        (await NextAsync(observer)).Should().Be("post/1 again");
        observer.Current.Header.Revision.Should().Be(third.Leader.Rev);
    }

    [Fact]
    public async Task Observe_ServerStops_Ends()
    {
        using var observer = _host.Channel.ServerStreaming(
            Service + "Observe",
            new LeaderRequest { Name = ByteString.CopyFromUtf8("post") },
            LeaderResponse.Parser
        );
        await GrantAsync(1);
        await CampaignAsync("post", 1, "one");
        (await NextAsync(observer)).Should().Be("post/1 one");
        _host.Stop();
        var ended = (
            await Awaiting(async () => await observer.MoveNextAsync()).Should().ThrowExactlyAsync<Grpc.GrpcException>()
        ).Which;
        ended.Status.ToString().Should().Be("Unavailable: etcdserver: server stopped");
    }

    [Fact]
    public async Task Proclaim_ByOneWhoLeadsNoMore_IsRefused()
    {
        await GrantAsync(1);
        var elected = await CampaignAsync("post", 1, "one");
        await _host.CallAsync<ResignResponse>(Service + "Resign", new ResignRequest { Leader = elected.Leader });
        (await _host.RefusalAsync(Service + "Proclaim", new ProclaimRequest { Leader = elected.Leader }))
            .Should()
            .Be("Unknown: election: not leader");
        // As in etcd, resigning twice is not an error.
        await _host.CallAsync<ResignResponse>(Service + "Resign", new ResignRequest { Leader = elected.Leader });
        (await _host.RefusalAsync(Service + "Leader", new LeaderRequest { Name = ByteString.CopyFromUtf8("post") }))
            .Should()
            .Be("Unknown: election: no leader");
    }

    [Theory]
    [InlineData("Proclaim")]
    [InlineData("Resign")]
    public async Task Request_WithoutALeaderKey_IsRefused(string method)
    {
        // An empty ResignRequest serves both methods, because all empty messages have the same encoding.
        (await _host.RefusalAsync(Service + method, new ResignRequest()))
            .Should()
            .Be("Unknown: \"leader\" field must be provided");
    }

    private static async Task<string> NextAsync(ServerStreamingCall<LeaderResponse> observer)
    {
        (await observer.MoveNextAsync()).Should().BeTrue();
        return $"{Text(observer.Current.Kv.Key)} {Text(observer.Current.Kv.Value)}";
    }

    private Task<CampaignResponse> CampaignAsync(string name, long lease, string value) =>
        _host.CallAsync<CampaignResponse>(Service + "Campaign", Campaign(name, lease, value));

    private Task<LeaderResponse> LeaderAsync(string name) =>
        _host.CallAsync<LeaderResponse>(Service + "Leader", new LeaderRequest { Name = ByteString.CopyFromUtf8(name) });

    private Task<LeaseGrantResponse> GrantAsync(long lease) =>
        _host.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { ID = lease, TTL = 100 });

    private static CampaignRequest Campaign(string name, long lease, string value) =>
        new()
        {
            Name = ByteString.CopyFromUtf8(name),
            Lease = lease,
            Value = ByteString.CopyFromUtf8(value),
        };

    private static string Text(ByteString bytes) => bytes.ToStringUtf8();
}
