using KvStore.RocksDb;
using KvStore.Testing;

namespace KvStore.Server.Tests;

[Trait("Tier", "e2e")]
public sealed class StoreLayoutTests : IDisposable
{
    private readonly TestFolder _folder = new();

    private string Data => _folder.Combine("data");

    public void Dispose() => _folder.Dispose();

    /// <summary>The kills come while the copy is created, and while its first table is written.</summary>
    [Theory]
    [InlineData("unified", "split", StoreLayout.Split)]
    [InlineData("split", "unified", StoreLayout.Unified)]
    public async Task Conversion_KilledHalfway_IsFinishedByTheNextStart(string from, string to, StoreLayout expected)
    {
        using var member = ServerProcess.OneMember(Checkout.Server, Data);
        var hash = await FillAndStopAsync(member, from);
        foreach (var file in new[] { "db-1/MANIFEST", ".sst" })
        {
            using var disk = await HangingDisk.CreateAsync();
            using var killed = member.With($"--store-layout={to}").In(disk.Environment);
            disk.Hang(DiskCall.Sync, file);
            killed.Start();
            await disk.UntilHeldAsync();
            await killed.KillAsync();
            LayoutsIn(Data).Should().HaveCount(2, "each attempt removes the copy of the one before");
        }

        using var converted = member.With($"--store-layout={to}");
        converted.Start();
        await converted.UntilReadyAsync();

        (await HashAsync(converted)).Should().Be(hash);
        LayoutsIn(Data).Should().Equal(expected);
        await converted.TerminateAsync();
        converted.Process.Errors.Should().ContainAll("copied-uncompressed-bytes", "converted the layout of the store");
        converted.Start();
        await converted.UntilReadyAsync();
        Directory.Exists(Data + "/member/snap/db-3").Should().BeTrue("the flag converts only once");
    }

    /// <summary>The stores lie on a small tmpfs in the member's own mount namespace.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(0, "check")]
    public async Task Conversion_WithoutRoom_IsRefused_AndCheckWarnsOfIt(int exitCode, params string[] command)
    {
        const string OnSmallDisk = """cd "$0" && mount -t tmpfs -o size=4m none "$0" && cp -r . "$0" && exec "$@" """;
        var mounting = await ChildProcess.RunAsync("unshare", ["-rm", "mount", "-t", "tmpfs", "none", _folder.Path]);
        Assert.SkipUnless(mounting.ExitCode == 0, "needs user namespaces");
        using var member = ServerProcess.OneMember(Checkout.Server, Data);
        await FillAndStopAsync(member, "unified");
        using var cramped = member
            .With("--store-layout=split")
            .RunBy("unshare")
            .Behind(["-rm", "sh", "-c", OnSmallDisk, Data + "/member/snap", Checkout.Server, .. command]);

        cramped.Start();
        await cramped.Process.WaitForExitAsync(TimeSpan.FromMinutes(1));

        cramped.Process.ExitCode.Should().Be(exitCode);
        (cramped.Process.Output + cramped.Process.Errors).Should().Contain("make room or start without this flag");
    }

    [Fact]
    public async Task OfflineCommands_KeepTheLayout()
    {
        using var member = ServerProcess.OneMember(Checkout.Server, Data);
        await FillAndStopAsync(member, "unified");

        await Kvctl.Plain.SucceedAsync("defrag", "--data-dir", Data);
        LayoutsIn(Data).Should().Equal(StoreLayout.Unified);

        await Kvctl.Plain.SucceedAsync("member", "recover", "--data-dir", Data);
        LayoutsIn(Data).Should().Equal(StoreLayout.Unified);
    }

    [Fact]
    public async Task MemberWithTheOtherLayout_KeepsItThroughASnapshot_AndHasTheSameHash()
    {
        using var cluster = await ProcessCluster.MakeAsync(
            new() { Flags = static _ => ["--snapshot-count=10", "--snapshot-catchup-entries=1"] }
        );
        var first = cluster.Members[0];
        var odd = cluster.Members[2];
        var started = await cluster.StartMembersAsync(first, cluster.Members[1], odd.With("--store-layout=unified"));
        await started[2].TerminateAsync();
        await FillAsync(first);

        await cluster.StartMembersAsync(odd);
        await Until.TrueAsync(() => odd.Process.Errors.Contains("received and saved database snapshot"));
        await FillAsync(odd);

        (await HashAsync(odd)).Should().Be(await HashAsync(first));
        await odd.TerminateAsync();
        await first.TerminateAsync();
        LayoutsIn(cluster.Folder(odd.Name)).Should().Contain(StoreLayout.Unified).And.NotContain(StoreLayout.Split);
        LayoutsIn(cluster.Folder(first.Name)).Should().Contain(StoreLayout.Split);
    }

    private static async Task<string> FillAndStopAsync(ServerProcess member, string layout)
    {
        using var filled = member.With($"--store-layout={layout}");
        filled.Start();
        await filled.UntilReadyAsync();
        await FillAsync(filled);
        var hash = await HashAsync(filled);
        await filled.TerminateAsync();
        return hash;
    }

    /// <summary>Leaves about 2 MB of live values, among values that a compaction has deleted.</summary>
    private static async Task FillAsync(ServerProcess member)
    {
        var ctl = Kvctl.At(member.Endpoint);
        await ctl.SucceedAsync(
            "bench",
            "put",
            "--total=250",
            "--key-space=200",
            "--val-size=10000",
            "--sequential-keys",
            "--warm-up=0s"
        );
        var fields = await ctl.SucceedAsync("put", "last", "", "-w", "fields");
        await ctl.SucceedAsync("compaction", "--physical", Field(fields, "Revision"));
    }

    private static async Task<string> HashAsync(ServerProcess member)
    {
        var ctl = Kvctl.At(member.Endpoint);
        await ctl.SucceedAsync("get", "last");
        return Field(await ctl.SucceedAsync("endpoint", "hashkv", "-w", "fields"), "Hash");
    }

    private static string Field(string fields, string name) => fields.Split($"\"{name}\" : ")[1].Split('\n')[0];

    private static StoreLayout?[] LayoutsIn(string data)
    {
        var stores = new RocksOrderedStoreProvider(new RocksStoreOptions());
        return [.. Directory.GetDirectories(data + "/member/snap", "db-*").Select(stores.LayoutOf)];
    }
}
