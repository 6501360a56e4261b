namespace KvStore.Proxy.Tests;

[Trait("Tier", "e2e")]
public sealed class ProxyLearnerTests
{
    [Fact]
    public async Task Calls_ThatALearnerRefuses_AreServedOnceByTheVoter()
    {
        using var folder = new TestFolder();
        var pair = ServerProcess.Cluster(Checkout.Server, folder.Path, 2, "http", _ => ["--unsafe-no-fsync"]);
        using var voter = pair[0].With($"--initial-cluster={pair[0].Name}=http://127.0.0.1:{pair[0].PeerPort}");
        using var learner = pair[1].With("--initial-cluster-state=existing");
        voter.Start();
        await voter.UntilReadyAsync();
        using var direct = new TestClient(voter.Endpoint);
        var add = new MemberAddRequest { IsLearner = true, PeerURLs = { $"http://127.0.0.1:{learner.PeerPort}" } };
        await direct.CallAsync(GrpcPaths.MemberAdd, add);
        learner.Start();
        await learner.UntilReadyAsync();
        var lease = await direct.GrantAsync();
        var revision = await direct.PutAsync("key");
        await using var proxy = await RunningProxy.GrpcAsync($"{voter.Endpoint},{learner.Endpoint}");

        for (var i = 1; i <= 10; i++)
        {
            (await proxy.Client.PutAsync("key")).Should().Be(revision + i);
            using var keepAlives = proxy.Client.KeepAlives();
            (await keepAlives.RenewAsync(lease)).Should().Be(600);
            using var watches = proxy.Client.Watches();
            (await watches.CreateAsync($"key{i}")).Canceled.Should().BeFalse();
            var read = new RangeRequest { Key = Bytes("key") };
            using var stream = proxy.Client.Channel.ServerStreaming(
                Paths.RangeStream,
                read,
                RangeStreamResponse.Parser
            );
            (await stream.MoveNextAsync()).Should().BeTrue();
        }

        await using var lonely = await RunningProxy.GrpcAsync(learner.Endpoint);
        (await StatusOfAsync(lonely.Client.PutAsync("key"))).Code.Should().Be(StatusCode.FailedPrecondition);
    }
}
