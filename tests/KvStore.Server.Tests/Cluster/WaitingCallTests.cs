using System.Diagnostics;
using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests real members whose calls wait for the write window or for memory. The waits must fit the server's timeouts,
/// so the tests need the processors.
/// </summary>
[Trait("Tier", "e2e")]
[Trait("Machine", "quiet")]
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

    [Fact]
    public async Task Put_BesideLargeRequestsThatArriveSlowly_DoesNotWaitForThem()
    {
        using var cluster = await ProcessCluster.StartAsync(new() { Members = 1, BudgetsMebibytes = [128] });
        var member = cluster.Members[0];
        await using var link = new FaultyLink(member.ClientPort);
        link.Limit(bytesPerSecond: 100_000);
        using var slow = new GrpcChannel($"http://{link.Endpoint}", _withoutRetries);
        Task[] uploads =
        [
            PutAsync(slow, bytes: 1_500_000),
            PutAsync(slow, bytes: 1_500_000),
            PutAsync(slow, bytes: 1_500_000),
        ];
        await UntilMetricAsync(member, """kvstore_queue_calls{queue="large requests"}""", 1);

        var revision = await PutAsync(cluster.OpenChannel(member, _withoutRetries), bytes: 100_000);

        revision.Should().Be(2);
        link.Limit(bytesPerSecond: 100_000_000);
        await Task.WhenAll(uploads);
    }

    [Fact]
    public async Task Lists_OfMoreSlowReadersThanPermits_AllBeginBeforeTheFirstEnds()
    {
        var oneProcessor = new Dictionary<string, string> { ["DOTNET_PROCESSOR_COUNT"] = "1" };
        using var cluster = await ProcessCluster.StartAsync(
            new()
            {
                Members = 1,
                BudgetsMebibytes = [512],
                Environment = oneProcessor,
            }
        );
        var member = cluster.Members[0];
        for (var key = 0; key < 100; key++)
            await PutAsync(cluster.ChannelOf(member), bytes: 60_000, $"k{key}");

        var lists = await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => ListSlowlyAsync(member)));

        lists.Max(static list => list.Began).Should().BeLessThan(lists.Min(static list => list.Ended));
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

    /// <summary>Reads 2 MB a second. Returns the timestamps of the response's beginning and end.</summary>
    private static async Task<(long Began, long Ended)> ListSlowlyAsync(ServerProcess member)
    {
        const int Stream = 1;
        const int WindowBytes = 0xFFFF;
        var all = new RangeRequest { Key = ByteString.CopyFromUtf8("k"), RangeEnd = ByteString.CopyFromUtf8("l") };
        using var wire = await Http2Wire.ConnectAsync(member.ClientPort);
        await wire.SendAsync([.. Http2Wire.Hello, .. Http2Wire.Call(Stream, GrpcPaths.Range, all.ToByteArray())]);
        var received = (await wire.UntilAsync(Http2Frame.Data)).Payload.Length;
        var began = Stopwatch.GetTimestamp();
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(30));
        while (received < 6_000_000)
        {
            if (received % WindowBytes == 0)
            {
                await pace.WaitForNextTickAsync();
                await wire.SendAsync(Http2Wire.Frame(Http2Frame.WindowUpdate, 0, Stream, [0, 0, 0xFF, 0xFF]));
            }

            received += (await wire.UntilAsync(Http2Frame.Data)).Payload.Length;
        }

        return (began, Stopwatch.GetTimestamp());
    }

    /// <summary>Returns the put's revision.</summary>
    private static async Task<long> PutAsync(GrpcChannel channel, int bytes, string key = "key")
    {
        var put = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFrom(new byte[bytes]) };
        var options = new CallOptions { Timeout = Timeouts.Usual };
        var response = await channel.UnaryAsync(GrpcPaths.Put, put, PutResponse.Parser, options);
        return response.Header.Revision;
    }

    private Task UntilMetricAsync(ServerProcess member, string sample, int value) =>
        Until.TrueAsync(async () => (await MetricsPage.ReadAsync(_http, member))[sample] == value);
}
