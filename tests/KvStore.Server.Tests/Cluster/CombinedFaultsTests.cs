using System.Globalization;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests one cluster that combines TLS, network faults between peers, hanging disks and small memory budgets.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class CombinedFaultsTests
{
    [Fact]
    public async Task SmallMembersWithTls_LinksFreezeAndADiskHangs_KeepTheirWritesAndServeAgain()
    {
        var options = new ProcessClusterOptions
        {
            HasTls = true,
            HasLinks = true,
            HasHangingDisks = true,
            BudgetsMebibytes = [256, 320, 384],
        };
        using var cluster = await ProcessCluster.StartAsync(options);
        var budgets = await Task.WhenAll(cluster.Members.Select(member => BudgetMebibytesAsync(cluster, member)));
        budgets.Should().Equal(256, 320, 384);
        await UntilSucceedsAsync(cluster.Ctl(), "put", "key/1", "before");

        cluster.SetLinks(LinkFault.Freezes);
        foreach (var member in cluster.Members)
            await Until.TrueAsync(() => IsLeaderlessAsync(cluster, member));

        // Make one member's log writes hang. The member is sure to run into the hang, because the election after the
        // partition makes every member write a new term.
        var disk = cluster.DiskOf(cluster.Members[0]);
        disk.HangLog();
        cluster.Heal(losesBytes: true);
        await disk.UntilHeldAsync();
        await UntilSucceedsAsync(cluster.Ctl(cluster.Members[1]), "put", "key/2", "during");
        disk.Release();

        foreach (var member in cluster.Members)
        {
            var read = await UntilSucceedsAsync(cluster.Ctl(member), "get", "key/", "--prefix", "--print-value-only");
            read.Output.Should().Be("before\nduring\n");
        }
    }

    private static async Task<double> BudgetMebibytesAsync(ProcessCluster cluster, ServerProcess member)
    {
        const string Metric = "kvstore_memory_budget_bytes ";
        using var http = GatewayTlsTests.Client(cluster);
        var page = await http.GetStringAsync(new Uri($"https://{member.Endpoint}/metrics"));
        var sample = page.Split('\n').Single(static line => line.StartsWith(Metric, StringComparison.Ordinal));
        return double.Parse(sample[Metric.Length..], CultureInfo.InvariantCulture) / (1 << 20);
    }

    private static async Task<bool> IsLeaderlessAsync(ProcessCluster cluster, ServerProcess member)
    {
        using var channel = cluster.Connect(member);
        try
        {
            var status = await channel.UnaryAsync(GrpcPaths.Status, new StatusRequest(), StatusResponse.Parser);
            return status.Leader == 0;
        }
        catch (GrpcException)
        {
            return false;
        }
    }

    /// <summary>An election can fail any single command.</summary>
    private static Task<ProcessResult> UntilSucceedsAsync(Kvctl kvctl, params string[] words) =>
        Until.ResultAsync(() => kvctl.RunAsync(words), static result => result.ExitCode == 0);
}
