using KvStore.Protocol.Etcd;
using KvStore.Testing;
using Action = KvStore.Protocol.Etcd.DowngradeRequest.Types.DowngradeAction;

namespace KvStore.Api.Tests;

/// <summary>
/// Tests on a real node that the leader lowers the cluster version during a downgrade, and raises it when the downgrade
/// is cancelled.
/// </summary>
public sealed class DowngradeTests : IAsyncLifetime
{
    private ApiHost _host = null!;
    private Func<Node.NodeStatus> _status = null!;

    public async ValueTask InitializeAsync()
    {
        var options = new ApiOptions { Time = TimeProvider.System, TickInterval = TimeSpan.FromMilliseconds(10) };
        var calls = new PendingCalls(options);
        var node = new SingleNode(calls);
        _status = () => node.Node.Status;
        _host = await ApiHost.ServeAsync(node, calls, options);
        await UntilVersionAsync("3.7");
    }

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    [Theory]
    [InlineData("3.6", "")]
    [InlineData("3.6.0", "")]
    [InlineData("3.6.4", "")]
    [InlineData("3.7", "InvalidArgument: etcdserver: invalid downgrade target version")]
    [InlineData("3.5", "InvalidArgument: etcdserver: invalid downgrade target version")]
    [InlineData("4.6", "InvalidArgument: etcdserver: invalid downgrade target version")]
    [InlineData("", "InvalidArgument: etcdserver: wrong downgrade target version format")]
    [InlineData("3", "InvalidArgument: etcdserver: wrong downgrade target version format")]
    [InlineData("x.y", "InvalidArgument: etcdserver: wrong downgrade target version format")]
    public async Task Validate_IsAnsweredAsByEtcd(string version, string refusal)
    {
        var request = new DowngradeRequest { Action = Action.Validate, Version = version };
        if (refusal.Length > 0)
        {
            (await _host.RefusalAsync("Maintenance/Downgrade", request)).Should().Be(refusal);
        }
        else
        {
            var answer = await _host.CallAsync<DowngradeResponse>("Maintenance/Downgrade", request);
            answer.Version.Should().Be("3.7");
            answer.Header.MemberId.Should().NotBe(0UL);
            (await StatusAsync()).DowngradeInfo.Enabled.Should().BeFalse();
        }
    }

    [Fact]
    public async Task EnableAndCancel_LowerAndRaiseTheClustersVersion()
    {
        await CallAsync(Action.Enable, "3.6");
        var status = await StatusAsync();
        (status.DowngradeInfo.Enabled, status.DowngradeInfo.TargetVersion).Should().Be((true, "3.6.0"));
        await UntilVersionAsync("3.6");
        (
            await _host.RefusalAsync(
                "Maintenance/Downgrade",
                new DowngradeRequest { Action = Action.Enable, Version = "3.6" }
            )
        )
            .Should()
            .Be("InvalidArgument: etcdserver: invalid downgrade target version");
        (
            await _host.RefusalAsync(
                "Maintenance/Downgrade",
                new DowngradeRequest { Action = Action.Validate, Version = "3.5" }
            )
        )
            .Should()
            .Be("FailedPrecondition: etcdserver: cluster has a downgrade job in progress");
        await CallAsync(Action.Cancel, "");
        await UntilVersionAsync("3.7");
        (await StatusAsync()).DowngradeInfo.Enabled.Should().BeFalse();
        // Since etcd 3.6, cancelling is not an error when no downgrade is in progress.
        await CallAsync(Action.Cancel, "");
        (await _host.RefusalAsync("Maintenance/Downgrade", new DowngradeRequest { Action = (Action)9 }))
            .Should()
            .Be("Unknown: etcdserver: unknown method");
    }

    private Task<DowngradeResponse> CallAsync(Action action, string version) =>
        _host.CallAsync<DowngradeResponse>(
            "Maintenance/Downgrade",
            new DowngradeRequest { Action = action, Version = version }
        );

    private Task<StatusResponse> StatusAsync() =>
        _host.CallAsync<StatusResponse>("Maintenance/Status", new StatusRequest());

    private async Task UntilVersionAsync(string version)
    {
        string Now() => string.Join('.', _status().ClusterVersion.Split('.').Take(2));
        await Until.TrueAsync(() => Now() == version, TimeSpan.FromSeconds(20));
    }
}
