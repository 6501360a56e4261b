using System.Diagnostics;
using System.Globalization;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests that members catch up while clients write 4 MB a second, over peer connections of 20 MB a second.
/// KVSTORE_CATCH_UP_MB sets the store's size, such as 2000. Below 400, a stopped member misses so little that the
/// normally retained raft log covers it. One test mounts small in-memory disks, which needs root.
/// </summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "soak")]
public sealed class BusyCatchUpTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const long Mega = 1_000_000;
    private const long WriteBytesPerSecond = 4 * Mega;
    private const long LinkBytesPerSecond = 20 * Mega;

    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(15);

    private readonly FaultyLink[] _relays = [.. FreePorts.Take(4).Select(static port => new FaultyLink(port))];
    private readonly TestFolder _disks = new();
    private readonly List<string> _mounted = [];

    public static bool IsAskedFor => Megabytes is not null;

    private static string? Megabytes => Environment.GetEnvironmentVariable("KVSTORE_CATCH_UP_MB");

    private static long StoreBytes => long.Parse(Megabytes!, CultureInfo.InvariantCulture) * Mega;

    public async ValueTask DisposeAsync()
    {
        foreach (var relay in _relays)
            await relay.DisposeAsync();
        foreach (var disk in _mounted)
            await ChildProcess.RunAsync("umount", ["--lazy", disk]);
        _disks.Dispose();
    }

    [Fact(Skip = "set KVSTORE_CATCH_UP_MB", SkipUnless = nameof(IsAskedFor))]
    public async Task ReplacedMember_NeedsOneSnapshot_AndARestartedOneNone()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3, name => Flags(name, members: 3));
        await UnderLoadAsync(cluster, StoreBytes, async (followers, load) =>
        {
            var joiner = await cluster.MakeJoinerAsync(Flags("m4", members: 4));
            output.WriteLine(
                $"the replacement took {(await cluster.ReplaceAsync(followers[0], joiner, Url(_relays[3].Port))).TotalSeconds:F0} s"
            );
            await UntilCaughtUpAsync(cluster, joiner, load);
            joiner.SnapshotsReceived().Should().Be(1, joiner.Process.Errors);

            // The follower stays down while 24 % of the store is overwritten: two minutes for a store of 2 GB.
            var late = followers[1];
            var backAt = load.WrittenBytes + (StoreBytes * 24 / 100);
            await late.KillAsync();
            await UntilAsync("the absence", () => Task.FromResult(load.WrittenBytes >= backAt));
            late.Start();
            await UntilCaughtUpAsync(cluster, late, load);
            late.SnapshotsReceived().Should().Be(0, late.Process.Errors);
        });
    }

    /// <summary>
    /// Each disk has little more space than RocksDB's files, a RocksDB compaction and a snapshot need. After a member
    /// is killed, clients write as many bytes as a disk had free. The raft log that is kept for the killed member must
    /// not fill the disks.
    /// </summary>
    [Fact(Skip = "set KVSTORE_CATCH_UP_MB", SkipUnless = nameof(IsAskedFor))]
    public async Task MemberDownForGood_DoesNotFillSmallDisks()
    {
        var storeBytes = Math.Max(StoreBytes / 8, 150 * Mega);
        foreach (var name in new[] { "m1", "m2", "m3" })
            await MountAsync(_disks.Combine(name), (3 * storeBytes) + (750 * Mega));
        using var cluster = await ProcessCluster.StartWithTlsAsync(3, name =>
            [.. Flags(name, members: 3), "--data-dir", Path.Combine(_disks.Combine(name), "data")]
        );
        await UnderLoadAsync(cluster, storeBytes, async (followers, load) =>
        {
            await followers[0].KillAsync();
            cluster.Retire(followers[0]);
            var free = cluster.Members.Select(member => new DriveInfo(_disks.Combine(member.Name))).ToList();
            var end = load.WrittenBytes + free.Max(static disk => disk.AvailableFreeSpace);
            var least = long.MaxValue;
            await UntilAsync("the writes", () =>
            {
                least = Math.Min(least, free.Min(static disk => disk.AvailableFreeSpace));
                return Task.FromResult(load.WrittenBytes >= end);
            });

            output.WriteLine($"at least {least / Mega} MB were free");
            least.Should().BeGreaterThan(2 * (64L << 20), "the log must always have room for further segments");
            string.Concat(cluster.Members.Select(static member => member.Process.Errors))
                .Should()
                .Contain("not enough free disk space");
        });
    }

    /// <summary>
    /// Runs an action under load. No write may fail or be lost, and all members must end with the same data.
    /// </summary>
    private async Task UnderLoadAsync(
        ProcessCluster cluster,
        long storeBytes,
        Func<ServerProcess[], OverwriteLoad, Task> act
    )
    {
        using var channel = cluster.Connect(await cluster.LeaderAsync());
        await using var load = new OverwriteLoad(channel, storeBytes, WriteBytesPerSecond);
        await load.FillAsync();
        foreach (var relay in _relays)
            relay.Limit(LinkBytesPerSecond);
        var leader = await cluster.LeaderAsync();
        using var book = new PutLoad(channel, writers: 4, putsPerSecond: 40, attemptLimit: TimeSpan.FromSeconds(10));
        load.Start();
        book.Start();

        await act([.. cluster.Members.Where(member => member != leader)], load);

        await load.StopAsync();
        await book.StopAsync();
        output.WriteLine(
            $"clients wrote {load.BytesPerSecond / Mega:F2} MB a second; the longest pause was {book.TakeLongestGap().TotalSeconds:F2} s"
        );
        load.BytesPerSecond.Should().BeGreaterThan(0.95 * WriteBytesPerSecond);
        book.Failures.Should().Be(0);
        await cluster.AssertHoldsAsync(book.Acknowledged);
    }

    private async Task UntilCaughtUpAsync(ProcessCluster cluster, ServerProcess member, OverwriteLoad load)
    {
        using var channel = cluster.Connect(member);
        var goal = long.MaxValue;
        await UntilAsync($"catching up {member.Name}", async () =>
        {
            // Clients keep writing, so the member counts as caught up once it reaches the revision that the cluster had
            // at the previous poll.
            member.Process.HasExited.Should().BeFalse(member.Process.Errors);
            var earlier = goal;
            goal = load.Revision;
            try
            {
                var options = new CallOptions { Timeout = TimeSpan.FromSeconds(5) };
                return (await channel.UnaryAsync(GrpcPaths.Status, new StatusRequest(), StatusResponse.Parser, options))
                        .Header
                        .Revision >= earlier;
            }
            catch (GrpcException)
            {
                return false;
            }
        });
    }

    private async Task UntilAsync(string what, Func<Task<bool>> isDone)
    {
        var clock = Stopwatch.StartNew();
        await Until.TrueAsync(isDone, _timeout, TimeSpan.FromMilliseconds(250), what: what);
        output.WriteLine($"{what} took {clock.Elapsed.TotalSeconds:F0} s");
    }

    private async Task MountAsync(string path, long bytes)
    {
        Directory.CreateDirectory(path);
        var mounted = await ChildProcess.RunAsync(
            "mount",
            ["-t", "tmpfs", "-o", string.Create(CultureInfo.InvariantCulture, $"size={bytes}"), "tmpfs", path]
        );
        mounted.ExitCode.Should().Be(0, mounted.Errors);
        _mounted.Add(path);
    }

    /// <summary>
    /// Returns flags that route a member's incoming peer traffic through a TCP relay that the test controls.
    /// </summary>
    private string[] Flags(string name, int members)
    {
        var relay = _relays[name[^1] - '1'];
        return
        [
            "--listen-peer-urls",
            Url(relay.MemberPort),
            "--initial-advertise-peer-urls",
            Url(relay.Port),
            "--initial-cluster",
            string.Join(',', _relays[..members].Select(static (other, i) => $"m{i + 1}={Url(other.Port)}")),
            "--quota-backend-bytes",
            (2 * StoreBytes).ToString(CultureInfo.InvariantCulture),
        ];
    }

    private static string Url(int port) => string.Create(CultureInfo.InvariantCulture, $"https://127.0.0.1:{port}");
}
