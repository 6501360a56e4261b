using KvStore.Protocol.PrefixLimits;

namespace KvStore.Proxy.Tests;

[Trait("Tier", "e2e")]
public sealed class ProxyReasonTests(Members members)
{
    [Fact]
    public async Task RefusalForARate_HasItsCode_AtTheMemberAndThroughTheProxy()
    {
        var endpoint = await members.EndpointAsync(Ours);
        using var member = new TestClient(endpoint);
        await using var proxy = await RunningProxy.GrpcAsync(endpoint);
        var limit = new LimitSetRequest { Prefix = Bytes("reason/"), BytesPerSecond = 1 };
        await member.CallAsync(GrpcPaths.LimitSet, limit);
        // At the limit of one byte per second, this write uses up the prefix's allowance for more than an hour.
        await member.PutAsync("reason/key", new string('v', 4000));

        foreach (var client in new[] { member, proxy.Client })
        {
            var refused = await Awaiting(() => client.PutAsync("reason/key")).Should().ThrowAsync<GrpcException>();
            refused.Which.Trailers["kv-reason"].Should().Be("rate-limit");
        }

        await member.CallAsync(GrpcPaths.LimitRemove, new LimitRemoveRequest { Prefix = limit.Prefix });
    }
}
