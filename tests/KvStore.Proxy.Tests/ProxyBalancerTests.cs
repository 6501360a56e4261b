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
        using var folder = new TestFolder();
        var pair = ServerProcess.Cluster(Checkout.Server, folder.Path, 2, "http", _ => ["--unsafe-no-fsync"]);
        using var cutOff = pair[0];
        using var peer = pair[1];
        using var sound = ServerProcess.OneMember(Checkout.Server, folder.Combine("sound"), "--unsafe-no-fsync");
        ServerProcess[] all = [cutOff, peer, sound];
        Array.ForEach(all, static member => member.Start());
        await Task.WhenAll(all.Select(static member => member.UntilReadyAsync()));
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
