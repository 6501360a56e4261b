using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Api.Tests;

/// <summary>
/// Tests calls that require a leader (metadata hasleader), during a short election and during a long time without a
/// leader.
/// </summary>
public sealed class LeaderlessCallTests
{
    private static readonly Metadata _wantsLeader = new() { { "hasleader", "true" } };

    [Fact]
    public async Task LeaderLostAMomentAgo_CallsAndWatchesAreTaken_UntilTheNextIsOverdue()
    {
        var options = new ApiOptions { Time = TimeProvider.System };
        await using var host = await ApiHost.StartAsync(options);
        var lost = host.Member.Now;
        LoseLeader(host, lost);

        var last = lost + (2 * options.ElectionTimeout) - TimeSpan.FromMilliseconds(1);
        host.Member.Clock = () => last;
        await host.CallAsync<PutResponse>(
            "KV/Put",
            new PutRequest { Key = ByteString.CopyFromUtf8("k") },
            _wantsLeader
        );
        using var watch = await WatchAsync(host);
        (await host.Services.HealthEndpoint.AnswerAsync([], isSerializable: false)).StatusCode.Should().Be(200);

        var overdue = lost + (2 * options.ElectionTimeout);
        host.Member.Clock = () => overdue;
        (await host.RefusalAsync("KV/Range", new RangeRequest { Key = ByteString.CopyFromUtf8("k") }, _wantsLeader))
            .Should()
            .Be("Unavailable: etcdserver: no leader");
        (await host.Services.HealthEndpoint.AnswerAsync([], isSerializable: false)).StatusCode.Should().Be(503);
    }

    /// <summary>
    /// The periodic check for timed-out calls is off, so only the lack of a leader can end the health probe.
    /// </summary>
    [Fact]
    public async Task HealthProbe_ThatWaitsForAnElection_FailsWhenTheNextLeaderIsOverdue()
    {
        var options = new ApiOptions
        {
            Time = TimeProvider.System,
            TickInterval = TimeSpan.FromMilliseconds(5),
            SweepInterval = Timeout.InfiniteTimeSpan,
        };
        await using var host = await ApiHost.StartAsync(options);
        var lost = host.Member.Now;
        LoseLeader(host, lost);
        host.Member.HoldsReplies = true;
        var probe = host.Services.HealthEndpoint.AnswerAsync([], isSerializable: false).AsTask();
        probe.IsCompleted.Should().BeFalse();

        host.Member.Clock = () => lost + (2 * options.ElectionTimeout);
        var answer = await probe.WaitAsync(TimeSpan.FromMinutes(1));
        (answer.StatusCode, answer.Body).Should().Be((503, "{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}\n"));
    }

    [Fact]
    public async Task HealthProbe_WhoseLeaderIsLostDuringItsRead_AsksTheNextOne()
    {
        await using var host = await ApiHost.StartAsync();
        host.Member.HoldsReplies = true;
        host.Member.ReadError = Protocol.EtcdErrors.LeaderChanged;
        var probe = host.Services.HealthEndpoint.AnswerAsync([], isSerializable: false);
        host.Member.ReadError = null;
        host.Member.Release();
        (await probe).StatusCode.Should().Be(200);
    }

    /// <summary>
    /// A long election ends the open watches. A watch that is opened right after the election must stay open.
    /// </summary>
    [Fact]
    public async Task Watch_OpenedAfterALongElection_StaysOpen()
    {
        var time = new FakeTimeProvider();
        var options = new ApiOptions { Time = time };
        await using var host = await ApiHost.StartAsync(options);
        using var before = await WatchAsync(host);
        var leader = host.Member.Status;
        LoseLeader(host, host.Member.Now);
        time.Advance(3 * options.ElectionTimeout);
        var ended = (
            await Awaiting(async () => await before.MoveNextAsync()).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        ended.Status.ToString().Should().Be("Unavailable: etcdserver: no leader");

        host.Member.Status = leader;
        using var after = await WatchAsync(host);
        after.Current.Created.Should().BeTrue();
    }

    private static void LoseLeader(ApiHost host, Instant at) =>
        host.Member.Status = host.Member.Status with
        {
            Leader = MemberId.None,
            Role = NodeRole.Follower,
            LeaderLostAt = at,
        };

    private static async Task<DuplexCall<WatchRequest, WatchResponse>> WatchAsync(ApiHost host)
    {
        var watch = host.Channel.Duplex<WatchRequest, WatchResponse>(
            ApiHost.Path("Watch/Watch"),
            WatchResponse.Parser,
            new CallOptions { Headers = _wantsLeader }
        );
        await watch.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("k") } }
        );
        (await watch.MoveNextAsync()).Should().BeTrue();
        return watch;
    }
}
