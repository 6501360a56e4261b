using KvStore.Grpc.Client;
using KvStore.Testing;

namespace KvStore.Server.Tests;

[Trait("Tier", "e2e")]
public sealed class StoreBacklogTests
{
    private const string Stalls = "kvstore_store_write_stall_seconds_total";
    private const string Limit = "kvstore_store_write_limit_bytes_per_second";
    private const string TablesToFlush = "kvstore_store_waiting_tables{work=\"flush\"}";

    /// <summary>Each put is awaited while no flush can end, so a store that stops at once fails the test.</summary>
    [Fact]
    public async Task FlushesThatAreBehind_SlowTheWrites_BeforeTheyStopThem()
    {
        using var folder = new TestFolder();
        using var disk = await HangingDisk.CreateAsync();
        using var member = ServerProcess
            .OneMember(Checkout.Server, folder.Combine("data"), "--unsafe-no-fsync")
            .In(disk.Environment);
        member.Start();
        await member.UntilReadyAsync();
        using var channel = new GrpcChannel("http://" + member.Endpoint, new GrpcChannelOptions { RepeatsMax = 0 });
        using var http = new HttpClient { Timeout = Timeouts.Shortest };
        async Task<double> MetricAsync(string name) => (await MetricsPage.ReadAsync(http, member))[name];
        var value = new string('v', 200_000);

        disk.Hang(DiskCall.Sync, ".sst");
        while (await MetricAsync(Stalls) == 0)
            await channel.PutAsync("key", value, Timeouts.Shortest);
        (await MetricAsync(TablesToFlush)).Should().Be(3);
        await Until.TrueAsync(async () => await MetricAsync(Limit) == 2 << 20);
        await disk.UntilHeldAsync(threads: 2);

        disk.Release();
        await Until.TrueAsync(async () => await MetricAsync(TablesToFlush) == 0);
        await Until.TrueAsync(async () => await MetricAsync(Limit) == 0);
        var stalled = await MetricAsync(Stalls);
        await channel.PutAsync("key", value, Timeouts.Shortest);
        (await MetricAsync(Stalls)).Should().Be(stalled);
    }

    /// <summary>
    /// Small pieces, one at a time, would leave most of a far volume's throughput unused. The syncs of a log with its
    /// own directory do not tell how far the store's volume is.
    /// </summary>
    [Theory]
    [InlineData(false, 256 << 10)]
    [InlineData(true, 1 << 20)]
    public async Task Member_MovesTablesInSmallPieces_OnlyBesideItsQuickLog(bool hasLogApart, int pieceBytes)
    {
        const string Syncs = "etcd_disk_wal_fsync_duration_seconds";
        using var folder = new TestFolder();
        string[] flags = hasLogApart ? ["--wal-dir", folder.Combine("log")] : [];
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"), flags);
        member.Start();
        await member.UntilReadyAsync();
        using var channel = new GrpcChannel("http://" + member.Endpoint);
        using var http = new HttpClient { Timeout = Timeouts.Shortest };

        for (var put = 0; put < 300; put++)
            await channel.PutAsync("key", new string('v', 20_000));

        var metrics = await MetricsPage.ReadAsync(http, member);
        var slowSyncs = metrics[$"{Syncs}_count"] - metrics[$"{Syncs}_bucket{{le=\"0.004\"}}"];
        Assert.SkipWhen(slowSyncs > 96, "this machine's disk is too slow for small pieces");
        await member.TerminateAsync();
        var files = Directory.GetFiles(folder.Path, "OPTIONS-*", SearchOption.AllDirectories);
        var options = File.ReadLines(files.Max(StringComparer.Ordinal)!).Select(static line => line.Trim());
        options
            .Should()
            .Contain([$"writable_file_max_buffer_size={pieceBytes}", $"compaction_readahead_size={2 * pieceBytes}"]);
    }
}
