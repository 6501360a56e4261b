using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Tests real members whose calls wait for the write window or for memory.</summary>
[Trait("Tier", "e2e")]
public sealed class WaitingCallTests : IDisposable
{
    private const string StartedPuts =
        """grpc_server_started_total{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"}""";

    private static readonly GrpcChannelOptions _withoutRetries = new() { RepeatsMax = 0 };

    private readonly HttpClient _http = new() { Timeout = Timeouts.Usual };

    public void Dispose() => _http.Dispose();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task OrderlyStop_OnSlowLinks_FinishesTheOpenCalls(bool stopsLeader)
    {
        using var cluster = await ProcessCluster.StartAsync(new() { HasLinks = true });
        var leader = await cluster.LeaderAsync();
        var stopped = stopsLeader ? leader : cluster.Members.First(member => member != leader);
        foreach (var member in cluster.Members)
            cluster.LinkOf(member).Limit(bytesPerSecond: 2_000_000);
        var channel = cluster.OpenChannel(stopped, _withoutRetries);
        var puts = Enumerable.Range(0, 120).Select(_ => PutAsync(channel, bytes: 20_000)).ToList();
        await UntilMetricAsync(stopped, StartedPuts, puts.Count);

        await stopped.TerminateAsync();

        (await Task.WhenAll(puts)).Should().OnlyHaveUniqueItems();
        stopped.Process.ExitCode.Should().Be(0);
    }

    [Fact]
    public async Task LargePut_OfAQuietConnection_PassesTheRequestsThatWaitForMemory()
    {
        var options = new ProcessClusterOptions
        {
            Members = 1,
            HasHangingDisks = true,
            BudgetsMebibytes = [128],
        };
        using var cluster = await ProcessCluster.StartAsync(options);
        var member = cluster.Members[0];
        var busy = Enumerable.Range(0, 5).Select(_ => cluster.OpenChannel(member, _withoutRetries)).ToList();
        cluster.DiskOf(member).HangLog();
        var flood = Enumerable.Range(0, 150).Select(put => PutAsync(busy[put % busy.Count], bytes: 100_000)).ToList();
        await UntilMetricAsync(member, StartedPuts, flood.Count);

        var quiet = PutAsync(cluster.OpenChannel(member, _withoutRetries), bytes: 300_000);
        await UntilMetricAsync(member, StartedPuts, flood.Count + 1);
        cluster.DiskOf(member).Release();

        var revisions = await Task.WhenAll(flood);
        (await quiet).Should().BeLessThan(revisions.Max() / 3 * 2);
    }

    [Theory]
    [InlineData("600000", 200_000)]
    [InlineData("18446744073709551615", 32 << 20)]
    public async Task WindowFloor_OfTheFlag_IsDividedAmongTheVoters_UpToTheLargestWindow(string floor, int windowBytes)
    {
        string[] flags = [$"--write-window-floor-bytes={floor}"];
        using var cluster = await ProcessCluster.StartAsync(
            new() { Flags = _ => flags, BudgetsMebibytes = [4096, 4096, 4096] }
        );

        await UntilMetricAsync(cluster.Members[0], "kvstore_write_window_bytes", windowBytes);
    }

    /// <summary>Returns the put's revision.</summary>
    private static async Task<long> PutAsync(GrpcChannel channel, int bytes)
    {
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("key"), Value = ByteString.CopyFrom(new byte[bytes]) };
        var options = new CallOptions { Timeout = Timeouts.Usual };
        var response = await channel.UnaryAsync(GrpcPaths.Put, put, PutResponse.Parser, options);
        return response.Header.Revision;
    }

    private Task UntilMetricAsync(ServerProcess member, string sample, int value) =>
        Until.TrueAsync(async () => (await MetricsPage.ReadAsync(_http, member))[sample] == value);
}
