using System.Diagnostics;
using System.Globalization;
using KvStore.Grpc.Client;
using KvStore.Load;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Runs an hour of Kubernetes' load on three members that archive their changes. In the first half, an API server
/// restarts, the leader is killed, a member is replaced, and a snapshot is saved. Set KVSTORE_KUBERNETES_NODES to two
/// thirds of the highest node count that `./build.sh bench kubernetes` finds. KVSTORE_KUBERNETES_MINUTES sets the
/// length of the run. The test compares disk use between quarters of the run, so each quarter must span several RocksDB
/// compactions (one for each 256 MB of writes).
/// </summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "soak")]
public sealed class KubernetesHourTests(ITestOutputHelper output) : IDisposable
{
    /// <summary>
    /// A run is divided into this many equal periods, by which the test schedules its faults and measurements. In a run
    /// of an hour, a period lasts five minutes.
    /// </summary>
    private const int Periods = 12;

    /// <summary>
    /// The factor by which a member's mean memory and disk use may differ between two quarters of the run. Some
    /// difference is normal, because of the timing of RocksDB's compactions and of garbage collection.
    /// </summary>
    private const double Spread = 1.1;

    private static readonly string? _nodes = Environment.GetEnvironmentVariable("KVSTORE_KUBERNETES_NODES");
    private static readonly TimeSpan _duration = TimeSpan.FromMinutes(
        int.Parse(
            Environment.GetEnvironmentVariable("KVSTORE_KUBERNETES_MINUTES") ?? "60",
            CultureInfo.InvariantCulture
        )
    );

    private static readonly TimeSpan _period = _duration / Periods;
    private static readonly CallOptions _patient = new() { Timeout = TimeSpan.FromMinutes(5) };

    private readonly TestFolder _backups = new();
    private readonly Stopwatch _clock = new();

    public static bool IsAskedFor => _nodes is not null;

    private string[] Flags =>
        [
            "--quota-backend-bytes",
            "34359738368",
            "--memory-bytes",
            "4294967296",
            "--archive-url",
            "file://" + _backups.Combine("archive"),
        ];

    public void Dispose() => _backups.Dispose();

    [Fact(Skip = "set KVSTORE_KUBERNETES_NODES", SkipUnless = nameof(IsAskedFor))]
    public async Task Load_WithFourEvents_LosesNothing_AndNothingGrows()
    {
        Directory.CreateDirectory(_backups.Combine("archive"));
        using var cluster = await ProcessCluster.StartWithTlsAsync(3, Flags);
        GrpcChannel[] Connect() => [.. cluster.Members.Select(member => cluster.Connect(member))];
        var measuring = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var run = new KubernetesRun(
            new KubernetesPlan
            {
                Model = KubernetesModel.Of(int.Parse(_nodes!, CultureInfo.InvariantCulture)),
                Prefix = "/registry/",
                Channels = Connect(),
                ResourceChannels = [.. Enumerable.Range(0, KubernetesModel.Resources).Select(_ => Connect())],
                Options = CallOptions.None,
                Period = _period,
                Duration = _duration,
                WarmUp = TimeSpan.Zero,
                RestartAfter = _period,
                Seed = ulong.Parse(
                    Environment.GetEnvironmentVariable("KVSTORE_SEED") ?? "1",
                    CultureInfo.InvariantCulture
                ),
                OnMeasuring = _ => measuring.TrySetResult(),
            }
        );
        using var abort = new CancellationTokenSource();
        var load = run.RunAsync(abort.Token);
        try
        {
            await await Task.WhenAny(measuring.Task, load);
            _clock.Start();
            var term = await DisturbAsync(cluster, run);
            await UntilPeriodAsync(Periods / 2);
            var troubles = run.Troubles;
            var third = await MeansUntilAsync(cluster, Periods * 3 / 4);
            var last = await MeansUntilAsync(cluster, Periods);
            var result = await load;

            Say(
                $"99 % of {result.Writes.Count} writes took {result.Writes.Micros(99) / 1000:F0} ms, and of {result.Events.Count} events {result.Events.Micros(99) / 1000:F0} ms"
            );
            Say(string.Join("; ", result.Reasons));
            result.Faults.Should().BeEquivalentTo(new KubernetesFaults());
            run.Troubles.Should().Be(troubles, "no call fails in the second half");
            (await TermAsync(cluster)).Should().Be(term, "only the kill causes an election");
            await AssertSameHashAsync(cluster);
            foreach (var (before, after) in third.Zip(last))
            {
                after
                    .MemoryMegabytes.Should()
                    .BeLessThan(before.MemoryMegabytes * Spread, $"the memory of {after.Name} does not grow");
                after
                    .DiskMegabytes.Should()
                    .BeLessThan(before.DiskMegabytes * Spread, $"the data directory of {after.Name} does not grow");
            }
        }
        finally
        {
            await abort.CancelAsync();
            await ((Task)load).ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
            );
        }
    }

    /// <summary>
    /// Kills the leader, replaces a member and saves a snapshot, all under load. Only the loss of a member may make
    /// calls fail. Returns the raft term after the killed leader is back.
    /// </summary>
    private async Task<ulong> DisturbAsync(ProcessCluster cluster, KubernetesRun run)
    {
        var term = await TermAsync(cluster);
        await UntilPeriodAsync(2);
        run.Troubles.Should().Be(0, "the restart of an API server makes no call fail");
        (await TermAsync(cluster)).Should().Be(term, "the restart of an API server causes no election");

        var killed = await cluster.LeaderAsync();
        await killed.KillAsync();
        await cluster.LeaderAsync();
        killed.Start();
        await killed.UntilReadyAsync();
        term = await TermAsync(cluster);
        Say($"{killed.Name} was killed and is back; {run.Troubles} calls have failed");

        await UntilPeriodAsync(3);
        var leader = await cluster.LeaderAsync();
        var old = cluster.Members.First(member => member != leader && member != killed);
        var joiner = await cluster.MakeJoinerAsync();
        var took = await cluster.ReplaceAsync(old, joiner, $"https://127.0.0.1:{joiner.PeerPort}");
        Say($"{old.Name} was replaced in {took.TotalSeconds:F0} s; {run.Troubles} calls have failed");

        await UntilPeriodAsync(4.5);
        var troubles = run.Troubles;
        var file = _backups.Combine("snapshot.db");
        var kvctl = cluster.Ctl(leader) with { Timeout = TimeSpan.FromMinutes(10) };
        var saved = await kvctl.RunAsync("--command-timeout=10m", "snapshot", "save", file);
        saved.ExitCode.Should().Be(0, saved.Errors);
        Say($"a snapshot of {new FileInfo(file).Length / 1e6:F0} MB was saved");
        File.Delete(file);
        run.Troubles.Should().Be(troubles, "saving a snapshot makes no call fail");
        return term;
    }

    private async Task<Footprint[]> MeansUntilAsync(ProcessCluster cluster, int period)
    {
        var samples = new List<Footprint>();
        using var seconds = new PeriodicTimer(TimeSpan.FromSeconds(1));
        while (await seconds.WaitForNextTickAsync() && _clock.Elapsed < _period * period)
            samples.AddRange(cluster.Members.Select(member => Footprint.Of(cluster, member)));
        Footprint[] Each(Func<IEnumerable<double>, double> figure) =>
            [
                .. samples.GroupBy(
                    static sample => sample.Name,
                    (name, its) =>
                        new Footprint(
                            name,
                            figure(its.Select(static one => one.MemoryMegabytes)),
                            figure(its.Select(static one => one.DiskMegabytes))
                        )
                ),
            ];
        Say($"means: {string.Join<Footprint>("; ", Each(Enumerable.Average))}");
        Say($"peaks: {string.Join<Footprint>("; ", Each(Enumerable.Max))}");
        return Each(Enumerable.Average);
    }

    private static async Task AssertSameHashAsync(ProcessCluster cluster)
    {
        using var any = cluster.Connect(cluster.Members);
        var request = new HashKVRequest { Revision = (await any.GetAsync("any")).Header.Revision };
        var hashes = await Task.WhenAll(
            cluster.Members.Select(async member =>
            {
                using var channel = cluster.Connect(member);
                await channel.GetAsync("any");
                var answer = await channel.UnaryAsync(GrpcPaths.HashKv, request, HashKVResponse.Parser, _patient);
                return (answer.Hash, answer.HashRevision, answer.CompactRevision);
            })
        );
        hashes.Distinct().Should().ContainSingle();
    }

    private static async Task<ulong> TermAsync(ProcessCluster cluster)
    {
        using var channel = cluster.Connect(await cluster.LeaderAsync());
        return (await channel.GetAsync("any")).Header.RaftTerm;
    }

    private Task UntilPeriodAsync(double period) =>
        Task.Delay(TimeSpan.FromTicks(Math.Max(((_period * period) - _clock.Elapsed).Ticks, 0)));

    private void Say(string text) => output.WriteLine($"{_clock.Elapsed:h\\:mm\\:ss} {text}");

    private sealed record Footprint(string Name, double MemoryMegabytes, double DiskMegabytes)
    {
        public static Footprint Of(ProcessCluster cluster, ServerProcess member) =>
            new(
                member.Name,
                member.OwnMemoryBytes() / 1e6,
                // The member may delete a file during the enumeration.
                new DirectoryInfo(cluster.Folder(member.Name))
                    .EnumerateFiles("*", SearchOption.AllDirectories)
                    .Sum(static file => file.Exists ? file.Length : 0) / 1e6
            );

        public override string ToString() => $"{Name} {MemoryMegabytes:F0} MB of memory, {DiskMegabytes:F0} MB on disk";
    }
}
