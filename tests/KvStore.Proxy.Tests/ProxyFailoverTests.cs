using System.Net;

namespace KvStore.Proxy.Tests;

public sealed class ProxyFailoverTests
{
    /// <summary>The proxy is given one member and has its streams there. It learns of the others only from the member list.</summary>
    [Theory, InlineData(Ours), InlineData(Etcd)]
    public async Task Streams_OutliveAMember_AndEndWithoutAQuorumIfTheyRequireALeader(string server)
    {
        using var folder = new TestFolder();
        var cluster = ServerProcess.Cluster(Members.ProgramOf(server), folder.Path, 3, "http", _ => ["--unsafe-no-fsync"]);
        using ServerProcess first = cluster[0], second = cluster[1], third = cluster[2];
        Array.ForEach(cluster, member => member.Start());
        await Task.WhenAll(cluster.Select(member => UntilAsync(member.IsHealthyAsync)));
        await using var proxy = await RunningProxy.GrpcAsync(first.Endpoint, options => options with { LeaderSearchTime = TimeSpan.Zero }, "--endpoints-auto-sync-interval=1s");
        using TestWatches one = proxy.Client.Watches(), two = proxy.Client.Watches();
        using var keepAlives = proxy.Client.KeepAlives();
        await one.CreateAsync("key");
        await two.CreateAsync("key");
        await UntilDoneAsync(async () =>
        {
            await StatusOfAsync(proxy.Client.CallAsync(Paths.LeaseGrant, new LeaseGrantRequest { ID = 7, TTL = 600 }));
            await proxy.Client.PutAsync("key", lease: 7);
        });
        await keepAlives.RenewAsync(7);
        var answering = new HashSet<ulong>();
        await UntilAsync(async () =>
            answering.Add((await proxy.Client.CallAsync("/etcdserverpb.Maintenance/Status", new StatusRequest(), StatusResponse.Parser)).Header.MemberId) && answering.Count == 3);

        var writing = StatusOfAsync(Task.WhenAll(Enumerable.Range(0, 20).Select(_ => proxy.Client.PutAsync("key"))));
        await first.KillAsync();
        await UntilAsync(third.IsHealthyAsync);
        var last = 0L;
        await UntilDoneAsync(async () => last = await proxy.Client.PutAsync("key"));

        foreach (var stream in new[] { one, two })
            (await stream.ReadUpToAsync(last)).Should().StartWith(Enumerable.Range(2, (int)last - 1).Select(revision => (long)revision));
        (await keepAlives.RenewAsync(7)).Should().Be(600);
        await LoseQuorumAsync(proxy, second);
        await writing;
    }

    private static async Task LoseQuorumAsync(RunningProxy proxy, ServerProcess victim)
    {
        using var strict = new TestClient(proxy.Address, new Caller(null, RequiresLeader: true));
        TestWatches? open = null;
        await UntilDoneAsync(() => (open = strict.Watches()).CreateAsync("other"));

        await victim.KillAsync();

        using (open)
            (await StatusOfAsync(open!.NextAsync())).Should().Be(new GrpcStatus(StatusCode.Unavailable, "etcdserver: no leader"));
        await proxy.UntilMetricAsync("kvstore_proxy_watchers", 2);
        (await PageAsync(proxy.Address, "/health")).Status.Should().Be(HttpStatusCode.ServiceUnavailable);
    }

    private static Task UntilDoneAsync(Func<Task> call) => UntilAsync(async () => (await StatusOfAsync(call())).IsOK);
}
