using System.Text.RegularExpressions;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Runs <see cref="HangRounds"/> on the leader only, and tests a hang of all members' disks at once.</summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "e2e")]
public sealed class HangingMemberTests(ITestOutputHelper output)
{
    /// <summary>The hang outlasts both a lease's TTL and the longest wait that is allowed for a client.</summary>
    private static readonly TimeSpan _shortHang = TimeSpan.FromSeconds(3.5);

    [Fact]
    public Task Leader_Hangs_ClientsOfTheOthersGoOn() =>
        new HangRounds(output).RunAsync(members: 3, _shortHang, isEveryMember: false);

    /// <summary>
    /// No election can finish while all disks hang. So three members get a timeout that outlasts a short stall.
    /// </summary>
    [Theory]
    [InlineData(1, 1)]
    [InlineData(3, 5)]
    public async Task AllDisks_Hang_WatchesAndReadsThatRequireALeaderGoOn(int members, int electionSeconds)
    {
        var options = new ProcessClusterOptions
        {
            Members = members,
            HasHangingDisks = true,
            Flags = _ => [$"--election-timeout={electionSeconds * 1000}"],
        };
        using var cluster = await ProcessCluster.StartAsync(options);
        var (leader, _) = await cluster.UntilSoundAsync();
        // The leader of a new cluster proposes this ID at a tick. If that entry were committed while the disks begin to
        // hang, a member could neither sync nor apply it, and its linearizable reads would have to wait.
        await leader.UntilLoggedAsync("the cluster's history has an ID");
        var marked = new CallOptions
        {
            Headers = new Metadata { { "hasleader", "true" } },
            Timeout = Timeouts.Longer,
        };
        var revision = await cluster.AssertAgreeAsync();
        var watchers = cluster
            .Members.Select(member => new GaplessWatcher(cluster.ChannelOf(member), revision, marked))
            .ToList();
        foreach (var member in cluster.Members)
            cluster.DiskOf(member).HangLog();
        var put = cluster.ChannelOf(leader).PutAsync("a", "slow");

        // Wait until the leader reports that its disk has hung for four election timeouts. A member that wrongly
        // evicted its clients would have ended their watches by then.
        await Until.TrueAsync(
            async () =>
            {
                var status = await cluster
                    .ChannelOf(leader)
                    .UnaryAsync(GrpcPaths.Status, new StatusRequest(), StatusResponse.Parser);
                // The put may time out meanwhile. It is applied later all the same.
                put.IsCompletedSuccessfully.Should().BeFalse();
                return status.Errors.Any(error => SecondsIn(error) >= 4 * electionSeconds);
            },
            Timeouts.Usual,
            interval: TimeSpan.FromMilliseconds(100)
        );

        foreach (var member in cluster.Members)
            await cluster
                .ChannelOf(member)
                .UnaryAsync(
                    GrpcPaths.Range,
                    new RangeRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("a") },
                    RangeResponse.Parser,
                    marked
                );
        foreach (var member in cluster.Members)
            cluster.DiskOf(member).Release();
        using var timeout = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        await Task.WhenAll(watchers.Select(watcher => watcher.UntilSeenAsync(revision + 1, timeout.Token)));
        watchers.ForEach(static watcher => watcher.Dispose());
    }

    private static int SecondsIn(string error) =>
        int.TryParse(Regex.Match(error, @" (\d+)s$").Groups[1].Value, out var seconds) ? seconds : 0;
}
