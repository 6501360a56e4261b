using System.Net;

namespace KvStore.Proxy.Tests;

[Trait("Tier", "e2e")]
public sealed class ProxyBalancerTests
{
    /// <summary>
    /// The healthy member behind the load balancer is really a separate cluster, so its revision counts the writes that
    /// reach it.
    /// </summary>
    [Fact]
    public async Task Proxy_BehindOneAddress_LeavesAMemberWithoutALeader_AndRepeatsNoWrite()
    {
        using var cluster = await ProcessCluster.MakeAsync(
            new() { Members = 2, Flags = static _ => ["--unsafe-no-fsync"] }
        );
        var cutOff = cluster.Members[0];
        var peer = cluster.Members[1];
        var sound = ServerProcess.OneMember(Checkout.Server, cluster.Folder("sound"), "--unsafe-no-fsync");
        await cluster.StartMembersAsync(cutOff, peer, sound);
        var target = cutOff;
        await using var balancer = new FaultyLink(memberPort: 0) { Balance = _ => IPEndPoint.Parse(target.Endpoint) };
        await using var proxy = await RunningProxy.GrpcAsync(balancer.Endpoint);
        await proxy.Client.PutAsync("key");

        target = sound;
        await peer.KillAsync();

        await Until.TrueAsync(async () => await StatusOfAsync(proxy.Client.PutAsync("key")) == GrpcStatus.OK);
        (await proxy.Client.PutAsync("key")).Should().Be(3);
    }
}
