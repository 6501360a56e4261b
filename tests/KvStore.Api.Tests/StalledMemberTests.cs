using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Health;
using KvStore.Testing;
using static KvStore.Protocol.Health.HealthCheckResponse.Types;

namespace KvStore.Api.Tests;

/// <summary>Tests how a member that can complete no write reports this to its clients and its operator.</summary>
public sealed class StalledMemberTests
{
    private const string Cause = "the write-ahead log has not synced for 3s";

    private static readonly Metadata _wantsLeader = new() { { "hasleader", "true" } };
    private static readonly ApiOptions _quick = new()
    {
        Time = TimeProvider.System,
        TickInterval = TimeSpan.FromMilliseconds(2),
    };
    private static readonly Stall _log = new(StallKind.Log, TimeSpan.FromSeconds(3.5)) { HasHealthyPeer = true };

    [Fact]
    public async Task Stall_IsInChecksStatusAndMetrics_WithoutWaitingForTheNode()
    {
        await using var host = await ApiHost.StartAsync(
            new ApiOptions { Time = TimeProvider.System, SweepInterval = Timeout.InfiniteTimeSpan }
        );
        host.Member.Stall = _log;
        host.Member.HoldsReplies = true;
        var ready = await ChecksAsync(host, isReadiness: true);
        (ready.StatusCode, ready.Body)
            .Should()
            .Be(
                (
                    503,
                    $"[-]progress failed: {Cause}\n[+]data_corruption ok\n[+]serializable_read ok\n[-]linearizable_read failed: {Cause}\n[+]non_learner ok\n\n"
                )
            );
        (await host.Services.HealthEndpoint.AnswerAsync([], isSerializable: false))
            .Body.Should()
            .Contain("STALLED: " + Cause);
        (await host.CallAsync<StatusResponse>("Maintenance/Status", new StatusRequest()))
            .Errors.Should()
            .Equal("kvstore: stalled: " + Cause);
        var metrics = new PrometheusText();
        host.Services.Metrics.WriteTo(metrics);
        metrics
            .ToString()
            .Should()
            .ContainAll("kvstore_stalled_seconds{part=\"log\"} 3.5\n", "kvstore_stalled_seconds{part=\"apply\"} 0\n");
    }

    [Fact]
    public async Task Status_HasConditions_OnlyForAClientThatAsks()
    {
        await using var host = await ApiHost.StartAsync();
        host.Member.Stall = _log;

        var plain = await host.CallAsync<StatusResponse>("Maintenance/Status", new StatusRequest());
        var asked = await host.CallAsync<StatusResponse>(
            "Maintenance/Status",
            new StatusRequest { WithConditions = true }
        );

        plain.Conditions.Should().BeNull();
        asked.Conditions.Should().Be(new Protocol.Conditions.MemberConditions { Stall = Cause });
        asked.Errors.Should().Equal(plain.Errors);
    }

    [Theory]
    [InlineData(StallKind.Consensus, 503)]
    [InlineData(StallKind.Log, 200)]
    [InlineData(StallKind.Apply, 200)]
    [InlineData(StallKind.Commit, 200)]
    public async Task Liveness_FailsOnlyWhereARestartCanHelp(StallKind kind, int code)
    {
        await using var host = await ApiHost.StartAsync();
        host.Member.Stall = _log with { Kind = kind };
        (await ChecksAsync(host, isReadiness: false)).StatusCode.Should().Be(code);
    }

    [Fact]
    public async Task GrpcHealth_FollowsTheMember()
    {
        await using var host = await ApiHost.StartAsync(_quick);
        using var watch = host.Channel.ServerStreaming(
            GrpcPaths.HealthWatch,
            new HealthCheckRequest(),
            HealthCheckResponse.Parser
        );
        var sound = host.Member.Status;
        (Action Change, ServingStatus Status)[] steps =
        [
            (() => host.Member.Stall = null, ServingStatus.Serving),
            (() => host.Member.Stall = _log, ServingStatus.NotServing),
            (() => host.Member.Stall = _log with { HasHealthyPeer = false }, ServingStatus.Serving),
            (() => host.Member.Stall = _log, ServingStatus.NotServing),
            (() => host.Member.Stall = _log with { Kind = StallKind.Commit }, ServingStatus.Serving),
            (
                () => host.Member.Status = sound with { Leader = MemberId.None, Role = NodeRole.Follower },
                ServingStatus.NotServing
            ),
        ];
        foreach (var (change, status) in steps)
        {
            change();
            (await host.CallAsync<HealthCheckResponse>(GrpcPaths.HealthCheck, new HealthCheckRequest()))
                .Status.Should()
                .Be(status);
            (await watch.MoveNextAsync()).Should().BeTrue();
            watch.Current.Status.Should().Be(status);
        }
    }

    [Fact]
    public async Task Hang_EndsAndRefusesTheCallsThatRequireALeader()
    {
        await using var host = await ApiHost.StartAsync(_quick);
        var range = new RangeRequest { Key = ByteString.CopyFromUtf8("k"), Serializable = true };
        using var watch = host.Channel.Duplex<WatchRequest, WatchResponse>(
            ApiHost.Path("Watch/Watch"),
            WatchResponse.Parser,
            new CallOptions { Headers = _wantsLeader, Timeout = TimeSpan.FromSeconds(30) }
        );
        await watch.WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = range.Key } });
        (await watch.MoveNextAsync()).Should().BeTrue();

        // A stalled member keeps accepting calls if commits are what is stuck, or if it has no healthy peer. In both
        // cases, the client would be no better off on another member.
        foreach (var stall in new[] { _log with { Kind = StallKind.Commit }, _log with { HasHealthyPeer = false } })
        {
            host.Member.Stall = stall;
            await host.CallAsync<RangeResponse>("KV/Range", range, _wantsLeader);
        }

        host.Member.Stall = _log;
        (await host.RefusalAsync("KV/Range", range, _wantsLeader)).Should().Be("Unavailable: etcdserver: no leader");
        await host.CallAsync<RangeResponse>("KV/Range", range);
        var ended = (
            await Awaiting(async () => await watch.MoveNextAsync()).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        ended.Status.ToString().Should().Be("Unavailable: etcdserver: no leader");
    }

    /// <summary>
    /// etcd's Go client always sends lease keep-alives with the require-leader option. If all members stalled and
    /// refused such calls, the client would lose its leases.
    /// </summary>
    [Fact]
    public async Task Hang_EndsRenewals_OnlyOnAFollowerThatTheOthersLeaveBehind()
    {
        await using var host = await ApiHost.StartAsync(_quick);
        var options = new CallOptions { Headers = _wantsLeader, Timeout = TimeSpan.FromSeconds(30) };
        using var watch = host.Channel.Duplex<WatchRequest, WatchResponse>(
            ApiHost.Path("Watch/Watch"),
            WatchResponse.Parser,
            options
        );
        await watch.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("k") } }
        );
        (await watch.MoveNextAsync()).Should().BeTrue();
        host.Member.Stall = _log;
        using var renewals = host.Channel.Duplex<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
            ApiHost.Path("Lease/LeaseKeepAlive"),
            LeaseKeepAliveResponse.Parser,
            options
        );
        await Awaiting(async () => await watch.MoveNextAsync()).Should().ThrowExactlyAsync<GrpcException>();
        await renewals.WriteAsync(new LeaseKeepAliveRequest { ID = 7 });
        (await renewals.MoveNextAsync()).Should().BeTrue();

        var status = host.Member.Status;
        host.Member.Status = status with { Role = NodeRole.Follower, CommitIndex = status.AppliedIndex.Next };
        var ended = (
            await Awaiting(async () => await renewals.MoveNextAsync()).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        ended.Status.ToString().Should().Be("Unavailable: etcdserver: no leader");
    }

    private static Task<HttpAnswer> ChecksAsync(ApiHost host, bool isReadiness) =>
        host
            .Services.HealthEndpoint.AnswerChecksAsync(isReadiness, only: null, [], isVerbose: false)
            .AsTask()
            .WaitAsync(TimeSpan.FromSeconds(30));
}
