using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>What an operator sees of dead values, and of their removal.</summary>
[Trait("Tier", "e2e")]
public sealed class StoreSpaceTests : IDisposable
{
    private const int Values = 30;
    private const int ValueBytes = 100_000;
    private const string DeadBytes = "kvstore_store_dead_bytes";

    private readonly TestFolder _folder = new();
    private readonly HttpClient _http = new();

    private string Data => _folder.Combine("data");

    public void Dispose()
    {
        _http.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public async Task Metrics_ShowTheLayoutTheDeadBytesAndTheCleanings()
    {
        using var member = ServerProcess.OneMember(Checkout.Server, Data);
        await FillAsync(member);

        await DeleteAsync(member, values: 5);
        var counted = await UntilPositiveAsync(member, DeadBytes);
        counted[DeadBytes].Should().BeApproximately(5 * ValueBytes, ValueBytes / 10);
        counted["kvstore_store_layout{layout=\"split\"}"].Should().Be(1);

        await DeleteAsync(member, values: 20);
        await UntilPositiveAsync(member, "kvstore_store_cleanings_total{result=\"done\"}");
        await Until.TrueAsync(async () => (await MetricsPage.ReadAsync(_http, member))[DeadBytes] < ValueBytes);
    }

    [Fact]
    public async Task Cleaning_ThatMeetsDamage_IsLogged_AndTheMemberGoesOn()
    {
        using var member = ServerProcess.OneMember(Checkout.Server, Data);
        await FillAsync(member);
        await DeleteAsync(member, values: 1);
        await UntilPositiveAsync(member, DeadBytes);
        var tables = new DirectoryInfo(Data).GetFiles("*.sst", SearchOption.AllDirectories);
        var values = tables.MaxBy(static file => file.Length)!;
        using (var file = File.OpenHandle(values.FullName, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
            RandomAccess.Write(file, "damage"u8, fileOffset: 25 * ValueBytes);

        await DeleteAsync(member, values: 20);

        await member.UntilLoggedAsync("failed to remove compacted values");
        await member.UntilLoggedAsync("the store is damaged");
        member.Process.Errors.Should().MatchRegex($"the store is damaged.*{values.Name}");
        await Kvctl.At(member.Endpoint).SucceedAsync("put", "key", "value");
    }

    /// <summary>
    /// The stores lie on a small tmpfs in kvctl's own mount namespace. The unified layout keeps dead values.
    /// </summary>
    [Theory]
    [InlineData("size=5m", 1, "of disk space, and")]
    [InlineData("size=5m", Values - 1, "defragmented")]
    [InlineData("nr_inodes=25", 1, "inodes, and")]
    public async Task OfflineDefragmentation_NeedsRoomForTheLiveValues(string disk, int deleted, string expected)
    {
        var mounting = await ChildProcess.RunAsync("unshare", ["-rm", "mount", "-t", "tmpfs", "none", _folder.Path]);
        Assert.SkipUnless(mounting.ExitCode == 0, "needs user namespaces");
        using var member = ServerProcess.OneMember(Checkout.Server, Data, "--store-layout=unified");
        await FillAsync(member);
        await DeleteAsync(member, deleted);
        await member.TerminateAsync();
        var onSmallDisk = $"""cd "$0" && mount -t tmpfs -o {disk} none "$0" && cp -r . "$0" && exec "$@" """;

        var result = await ChildProcess.RunAsync(
            "unshare",
            ["-rm", "sh", "-c", onSmallDisk, Data + "/member/snap", Checkout.Ctl, "defrag", "--data-dir", Data]
        );

        result.Errors.Should().Contain(expected);
    }

    /// <summary>The restart puts all values into one file.</summary>
    private static async Task FillAsync(ServerProcess member)
    {
        member.Start();
        await member.UntilReadyAsync();
        using (var client = new KvClient(member.Endpoint))
        {
            var value = new byte[ValueBytes];
            Random.Shared.NextBytes(value);
            for (var key = 0; key < Values; key++)
                await client.Kv.PutAsync($"{key:d2}", value);
        }

        await member.TerminateAsync();
        member.Start();
        await member.UntilReadyAsync();
    }

    private static async Task DeleteAsync(ServerProcess member, int values)
    {
        using var client = new KvClient(member.Endpoint);
        await client.Kv.DeleteAsync(KeyRange.Between("00", $"{values:d2}"));
        await ShapedWriter.CompactAsync(client);
    }

    private Task<MetricsPage> UntilPositiveAsync(ServerProcess member, string sample) =>
        Until.ResultAsync(() => MetricsPage.ReadAsync(_http, member), page => page[sample] > 0);
}
