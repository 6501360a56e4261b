using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.Api.Tests;

/// <summary>
/// Tests the metrics that rarely change on a healthy server. KvStore.Server.Tests covers the other metrics.
/// </summary>
public sealed class MemberMetricsTests : IAsyncLifetime
{
    private ApiHost _host = null!;

    public async ValueTask InitializeAsync() => _host = await ApiHost.StartAsync();

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    /// <summary>
    /// Scripts find the leader with grep 'etcd_server_is_leader 1', which must not match the help line.
    /// </summary>
    [Fact]
    public void HelpTexts_DoNotLookLikeValues() =>
        MetricTable.All.Should().OnlyContain(static metric => char.IsAsciiLetter(metric.Help[0]));

    [Fact]
    public void Status_OfTheNode_IsShown()
    {
        _host.Member.Status = _host.Member.Status with
        {
            Leader = MemberId.None,
            Role = NodeRole.Learner,
            Counters = new NodeCounters
            {
                ProposalsFailed = 3,
                ProposalsHeld = 4,
                ReadsFailed = 5,
                LeaderChanges = 6,
                ReadsTimedOut = 7,
                HeartbeatsLate = 8,
            },
        };
        var page = Page();
        page.Should().Contain("\netcd_server_has_leader 0\n");
        page.Should().Contain("\netcd_server_is_leader 0\n");
        page.Should().Contain("\netcd_server_is_learner 1\n");
        page.Should().Contain("\netcd_server_proposals_failed_total 3\n");
        page.Should().Contain("\netcd_server_proposals_pending 4\n");
        page.Should().Contain("\netcd_server_read_indexes_failed_total 5\n");
        page.Should().Contain("\netcd_server_leader_changes_seen_total 6\n");
        page.Should().Contain("\netcd_server_slow_read_indexes_total 7\n");
        page.Should().Contain("\netcd_server_heartbeat_send_failures_total 8\n");
    }

    [Fact]
    public async Task Proposals_ThatFindAFullLaneOrTimeOut_CountAsFailed()
    {
        _host.Member.IsFull = true;
        await _host.RefusalAsync("KV/Put", KvServiceTests.Put("k", "v"));
        Page().Should().Contain("\netcd_server_proposals_failed_total 1\n");

        var time = new FakeTimeProvider();
        using var calls = new PendingCalls(new ApiOptions { Time = time });
        var write = calls.Begin(new RequestId(1), clientCall: null, isCommand: true).AsTask();
        var read = calls.Begin(new RequestId(2)).AsTask();
        time.Advance(TimeSpan.FromMinutes(1));
        calls.Expire();
        ((await write).Error, (await read).Error, calls.FailedCommands)
            .Should()
            .Be((Protocol.EtcdErrors.Timeout, Protocol.EtcdErrors.Timeout, 1L));
    }

    [Fact]
    public async Task Promotion_ThroughThisMember_IsCounted()
    {
        await _host.CallAsync<MemberPromoteResponse>("Cluster/MemberPromote", new MemberPromoteRequest { ID = 1 });
        Page().Should().Contain("\netcd_server_learner_promote_successes 1\n");
    }

    [Fact]
    public async Task Health_ThatIsNotWell_IsCounted()
    {
        _host.Member.ReadError = EtcdErrors.NoLeader;
        await _host.Services.HealthEndpoint.AnswerAsync([], isSerializable: false);
        await _host.Services.HealthEndpoint.AnswerChecksAsync(isReadiness: true, only: null, [], isVerbose: false);
        var page = Page();
        page.Should().Contain("\netcd_server_health_failures 1\n");
        page.Should().Contain("\netcd_server_healthcheck{name=\"linearizable_read\",type=\"readyz\"} 0\n");
        page.Should()
            .Contain(
                "\netcd_server_healthchecks_total{name=\"linearizable_read\",status=\"error\",type=\"readyz\"} 1\n"
            );
        page.Should()
            .Contain("\netcd_server_healthchecks_total{name=\"non_learner\",status=\"success\",type=\"readyz\"} 1\n");
    }

    [Fact]
    public void ClusterVersion_HasNoPatchLevel_AsByEtcd()
    {
        _host.Member.Status = _host.Member.Status with { ClusterVersion = "3.7.0" };
        Page().Should().Contain("\netcd_cluster_version{cluster_version=\"3.7\"} 1\n");
    }

    /// <summary>A label's value may hold anything a client sent.</summary>
    [Fact]
    public void Label_IsEscaped() => PrometheusText.Label("a", "x\\y\"z\n").Should().Be("a=\"x\\\\y\\\"z\\n\"");

    private string Page()
    {
        var text = new PrometheusText();
        _host.Services.Metrics.WriteTo(text);
        return text.ToString();
    }
}
