using Google.Protobuf;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Platform.Linux;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Ctl.Tests.Consultation;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Runs `kvctl doctor` on real members that have few file descriptors, or the smallest memory budget. With that budget,
/// a few megabytes fill their buffers and queues.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class DoctorResourceTests : IDisposable
{
    private const string Usual = $"{Open},{Slow}",
        SmallBudget = "--memory-bytes=64MiB";

    private readonly TestFolder _folder = new();
    private readonly List<IDisposable> _owned = [];
    private readonly CancellationTokenSource _patience = new(TimeSpan.FromMinutes(5));

    public void Dispose()
    {
        _owned.ForEach(static owned => owned.Dispose());
        _patience.Dispose();
        _folder.Dispose();
    }

    /// <summary>With a limit of 1,024 file descriptors, a member accepts 390 connections. The test opens 320.</summary>
    [Fact]
    public async Task Connections_UseUpDescriptors()
    {
        var (member, _) = await StartAsync(
            ServerProcess
                .OneMember("/bin/sh", _folder.Combine("data"))
                .Behind("-c", "ulimit -n 1024; exec \"$0\" \"$@\"", Checkout.Server)
        );
        var wires = new List<Http2Wire>();
        while (wires.Count < 320)
        {
            wires.Add(await Http2Wire.ConnectAsync(member.ClientPort));
            _owned.Add(wires[^1]);
            await wires[^1].SendAsync(Http2Wire.Hello);
        }

        (await UntilAsync(["FileDescriptorsLow"], member.Endpoint, Usual))
            .TextOf("FileDescriptorsLow")
            .Should()
            .MatchRegex(@"^single: 8\d % of the file descriptors");
        wires.ForEach(static wire => wire.Dispose());
        await UntilAsync([], member.Endpoint, Usual);
    }

    /// <summary>
    /// Opens watches in rounds, each of which takes about 3 % of the memory that the member allows for clients. Each
    /// round is answered before the next begins, so the test stops while memory is left for doctor's own calls.
    /// </summary>
    [Fact]
    public async Task Watches_UseUpTheMemoryForClients()
    {
        const int RoundWatches = 40;
        var (member, client) = await StartAsync(NewMember());
        var watch = new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8("key") } }.ToByteArray();
        var wire = await Http2Wire.ConnectAsync(member.ClientPort);
        _owned.Add(wire);
        await wire.SendAsync(Http2Wire.Hello);
        for (
            var opened = 0;
            new MetricsPage(await client.Maintenance.MetricsAsync()).Value("kvstore_memory_clients_ratio") <= 0.88;
            opened += RoundWatches
        )
        {
            var calls = Enumerable
                .Range(opened, RoundWatches)
                .SelectMany(n => Http2Wire.Call((2 * n) + 1, GrpcPaths.Watch, watch, isLast: false));
            await wire.SendAsync([.. calls]);
            for (var n = 0; n < RoundWatches; n++)
                await wire.UntilAsync(Http2Frame.Data);
        }

        var low = await UntilAsync(["ClientMemoryLow"], member.Endpoint, Usual);
        low.TextOf("ClientMemoryLow")
            .Should()
            .MatchRegex(@"^single: clients use [89]\d % of their memory; at 100 % calls are refused\.$");
        low.ExitCode.Should().Be(1);
        wire.Dispose();
        await UntilAsync([], member.Endpoint, Usual);
    }

    [Fact]
    public async Task Watcher_ThatDoesNotRead_IsSlow_UntilItsClientEnds()
    {
        var (member, client) = await StartAsync(NewMember());
        var watch = new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8("key") } }.ToByteArray();
        var wire = await Http2Wire.ConnectAsync(member.ClientPort);
        _owned.Add(wire);
        await wire.SendAsync(Http2Wire.Hello);
        await wire.SendAsync([.. Http2Wire.Call(1, GrpcPaths.Watch, watch, isLast: false)]);
        await wire.UntilAsync(Http2Frame.Data);
        for (var n = 0; n < 40; n++)
            await PutAsync(client, bytes: 500_000);

        (await UntilAsync(["WatchersSlow"], member.Endpoint, Usual)).ExitCode.Should().Be(0);
        wire.Dispose();
        await UntilAsync([], member.Endpoint, Usual);
    }

    [Fact]
    public async Task Disk_WhoseFlushesAreBehind_IsBusy_UntilTheWritesEnd()
    {
        using var disk = await HangingDisk.CreateAsync();
        var (member, client) = await StartAsync(NewMember().In(disk.Environment));
        using var stop = new CancellationTokenSource();
        async Task StallAgainAndAgainAsync()
        {
            while (!stop.IsCancellationRequested)
                await StallStoreAsync(disk, client);
        }

        // A hanging disk also causes other findings, which come and go.
        var others = string.Join(',', Ailment.All.Except([Ailment.DiskBusy]).Select(static ailment => ailment.Name));
        var stalling = StallAgainAndAgainAsync();
        var found = await UntilAsync(["DiskBusy"], member.Endpoint, others, "--interval=1s");
        await stop.CancelAsync();
        await stalling;

        // The writes first wait for their admission, and then in the store. Doctor may see either.
        found.TextOf("DiskBusy").Should().Match("single: the disk limits the writes: * flushes or merges are behind.");
        await UntilAsync([], member.Endpoint, others);
    }

    /// <summary>
    /// RocksDB buffers writes in memory. A write stalls only when the buffers are full and their flush hangs.
    /// </summary>
    [Fact]
    public async Task StoreThatHangsNowAndThen_IsSlow()
    {
        using var disk = await HangingDisk.CreateAsync();
        var (member, client) = await StartAsync(NewMember().In(disk.Environment));
        for (
            var round = 0;
            round < 3 || (await AtAsync(member.Endpoint, Open)).TextOf("StoreWriteSlow").Length == 0;
            round++
        )
        {
            await StallStoreAsync(disk, client);
        }

        var slow = await UntilAsync(["StoreWriteSlow"], member.Endpoint, $"{Open},{Machine},LogSyncSlow");
        slow.TextOf("StoreWriteSlow")
            .Should()
            .MatchRegex(@"^single: \d+ of \d+ writes to the store since the member's start took longer than 256 ms\.$");

        await member.TerminateAsync();
        await UntilAsync([], (await StartAsync(NewMember())).Member.Endpoint, $"{Open},{Machine},LogSyncSlow");
    }

    /// <summary>
    /// Makes the archive unwritable by swapping its folder for a file, and then writes more than the archive's queue of
    /// changes can hold.
    /// </summary>
    [Fact]
    public async Task AuditLogThatHangs_AndALongOutageOfTheArchive_AreFound()
    {
        using var disk = await HangingDisk.CreateAsync();
        var archive = _folder.Combine("archive");
        var (member, client) = await StartAsync(
            NewMember()
                .With(
                    "--archive-url=file://" + archive,
                    "--archive-queue-bytes=16MiB",
                    "--audit-log=" + _folder.Combine("audit.log")
                )
                .In(disk.Environment)
        );
        await UntilStatusAsync(client, static status =>
            status.Archive is { IsWriter: true, Revision: > 0, Problem: "" }
        );
        await UntilAsync([], member.Endpoint, Usual);

        disk.Hang(DiskCall.Write, "audit.log");
        await File.WriteAllTextAsync(archive + ".lost", "");
        FileNames.Exchange(archive, archive + ".lost");
        for (var n = 0; n < 40; n++)
            await PutAsync(client, bytes: 1_000_000);
        FileNames.Exchange(archive, archive + ".lost");

        var found = await UntilAsync(["AuditTrailBehind", "ArchiveHasGap"], member.Endpoint, Usual);
        found.TextOf("ArchiveHasGap").Should().Be("single: the archive has got a gap since the member's start.");
        disk.Release();
        (await UntilAsync(["ArchiveHasGap"], member.Endpoint, Usual)).ExitCode.Should().Be(1);
    }

    private static async Task<bool> IsStalledAsync(KvClient client) =>
        (await client.Maintenance.StatusAsync()).Errors.Any(static error =>
            error.Contains("applying to the store has not advanced", StringComparison.Ordinal)
        );

    /// <summary>Lets the flushes hang and writes until the member is stalled. Returns when it has recovered.</summary>
    private async Task StallStoreAsync(HangingDisk disk, KvClient client)
    {
        disk.Hang(DiskCall.Sync, ".sst", ".blob");
        var put = Task.CompletedTask;
        await Until.TrueAsync(
            async () =>
            {
                if (await IsStalledAsync(client))
                    return true;
                put = put.IsCompleted ? PutAsync(client, bytes: 1_000_000) : put;
                return false;
            },
            interval: TimeSpan.FromMilliseconds(50),
            cancellationToken: _patience.Token
        );
        disk.Release();
        await put;
        await UntilStatusAsync(client, static status => status.Errors.Count == 0);
    }

    private static async Task PutAsync(KvClient client, int bytes)
    {
        try
        {
            await client.Kv.PutAsync("key", new string('v', bytes));
        }
        catch (GrpcException late) when (late.Code == StatusCode.Unavailable)
        {
            // The put timed out, but the member still applies it later.
        }
    }

    private Task UntilStatusAsync(KvClient client, Func<StatusResponse, bool> isReached) =>
        Until.TrueAsync(
            async () => isReached(await client.Maintenance.StatusAsync()),
            interval: TimeSpan.FromMilliseconds(50),
            cancellationToken: _patience.Token
        );

    private ServerProcess NewMember() => ServerProcess.OneMember(Checkout.Server, _folder.Combine("data"), SmallBudget);

    private async Task<(ServerProcess Member, KvClient Client)> StartAsync(ServerProcess member)
    {
        var client = ClientOf(member);
        _owned.AddRange(client, member);
        member.Start();
        await member.UntilReadyAsync();
        return (member, client);
    }
}
