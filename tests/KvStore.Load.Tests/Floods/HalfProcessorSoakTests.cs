using System.Globalization;
using Google.Protobuf;
using KvStore.Benchmarks;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Load.Tests;

/// <summary>
/// Runs three members of etcd, and then three of KvStore, each under the kernel's quota of half a processor. They get
/// Kubernetes' load for KVSTORE_THROTTLED_SECONDS, while thousands of watches reconnect in waves. Needs root.
/// </summary>
[Trait("Tier", "soak")]
public sealed class HalfProcessorSoakTests(ITestOutputHelper output)
{
    private const int Nodes = 200;
    private const int Connections = 30;
    private const int WatchesPerConnection = 500;

    /// <summary>The largest budget whose heap gets blocking collections, which a quota prolongs.</summary>
    private const long BudgetBytes = 1L << 30;

    private static readonly TimeSpan _waveInterval = TimeSpan.FromSeconds(10);
    private static readonly string? _seconds = Environment.GetEnvironmentVariable("KVSTORE_THROTTLED_SECONDS");

    public static bool IsAskedFor => _seconds is not null;

    private static TimeSpan Duration => TimeSpan.FromSeconds(int.Parse(_seconds!, CultureInfo.InvariantCulture));

    [Fact(Skip = "set KVSTORE_THROTTLED_SECONDS", SkipUnless = nameof(IsAskedFor))]
    public async Task Members_WithHalfAProcessor_HaveNoMoreElectionsThanEtcd()
    {
        var theirs = await RunAsync(LoadedPrograms.Baseline);
        var ours = await RunAsync(LoadedPrograms.Server);

        ours.Elections.Should().BeLessThanOrEqualTo(theirs.Elections);
        ours.Load.Faults.Should().BeEquivalentTo(new KubernetesFaults());
        if (theirs.AllSucceeded)
            ours.AllSucceeded.Should().BeTrue("no call failed on etcd");
    }

    private async Task<Trial> RunAsync(string program)
    {
        using var quotas = new ProcessorQuotas(0.5);
        using var cluster = await MeasuredCluster.StartAsync(
            program,
            3,
            BudgetBytes,
            ["--log-level=info"],
            usesTls: true,
            confine: quotas.Confine
        );
        var termBefore = await HighestTermAsync(cluster);
        var throttledBefore = quotas.ThrottledPeriods;

        var measuring = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var loading = LoadAsync(cluster, measuring);
        await await Task.WhenAny(measuring.Task, loading);
        var waves = await ReconnectAsync(cluster);
        var load = await loading;
        if (!cluster.Program.IsEtcd)
            await UntilHeapsAreCompactedAsync(cluster);

        var trial = new Trial(await HighestTermAsync(cluster) - termBefore, load, waves);
        var throttled = quotas.ThrottledPeriods - throttledBefore;
        output.WriteLine($"{program}: {trial.Elections} elections; members were throttled {throttled} times");
        Print(trial);
        throttled.Should().BePositive("the load must reach the quota");
        waves.Sum(static wave => wave.Load.Done).Should().BePositive("watches must have reconnected");
        return trial;
    }

    private static async Task<KubernetesResult> LoadAsync(MeasuredCluster cluster, TaskCompletionSource measuring)
    {
        GrpcChannel[] Connect() => [.. cluster.Urls.Select(url => new GrpcChannel(url, OptionsFor(cluster)))];
        var plan = new KubernetesPlan
        {
            Model = KubernetesModel.Of(Nodes),
            Prefix = "/registry/",
            Channels = Connect(),
            ResourceChannels = [.. Enumerable.Range(0, KubernetesModel.Resources).Select(_ => Connect())],
            Options = CallOptions.None,
            Period = Duration / KubernetesPlan.UsualPeriods,
            Duration = Duration,
            WarmUp = TimeSpan.Zero,
            RestartAfter = Duration / 2,
            OnMeasuring = _ => measuring.TrySetResult(),
        };
        try
        {
            return await new KubernetesRun(plan).RunAsync(CancellationToken.None);
        }
        finally
        {
            foreach (var channel in plan.ResourceChannels.Append(plan.Channels).SelectMany(static set => set))
                channel.Dispose();
        }
    }

    private static async Task<List<GroupResult>> ReconnectAsync(MeasuredCluster cluster)
    {
        var watches = new ReconnectingWatchesWorkload(cluster.Urls, OptionsFor(cluster), WatchesPerConnection);
        var wave = new CallerGroup(watches.Name, watches, Connections) { Connections = 0, Total = Connections };
        using var pace = new PeriodicTimer(_waveInterval);
        List<GroupResult> waves = [await wave.RunAsync(cluster, Duration)];
        while (waves.Count < Duration / _waveInterval && await pace.WaitForNextTickAsync())
            waves.Add(await wave.RunAsync(cluster, Duration));
        return waves;
    }

    /// <summary>KvStore stops all threads to compact its heap when it has been quiet for half a minute.</summary>
    private async Task UntilHeapsAreCompactedAsync(MeasuredCluster cluster)
    {
        static bool IsCompaction(string line) => line.Contains("freed memory after a load", StringComparison.Ordinal);
        await Until.TrueAsync(
            () => cluster.Logs.All(static log => log.Any(IsCompaction)),
            interval: TimeSpan.FromSeconds(1)
        );
        foreach (var log in cluster.Logs)
            output.WriteLine(log.Last(IsCompaction));
    }

    /// <summary>Each election raises the term. A linearizable read waits for an election to end.</summary>
    private static async Task<ulong> HighestTermAsync(MeasuredCluster cluster)
    {
        var request = new RangeRequest { Key = ByteString.CopyFromUtf8("any") };
        var term = 0UL;
        foreach (var url in cluster.Urls)
        {
            using var channel = new GrpcChannel(url, OptionsFor(cluster));
            var answer = await channel.UnaryAsync(GrpcPaths.Range, request, RangeResponse.Parser, CallerGroup.Patient);
            term = Math.Max(term, answer.Header.RaftTerm);
        }

        return term;
    }

    private static GrpcChannelOptions OptionsFor(MeasuredCluster cluster) =>
        new() { Tls = cluster.Certificates!.ClientOptions, ConnectTimeout = Timeouts.Shortest };

    private void Print(Trial trial)
    {
        var writes = trial.Load.Writes;
        output.WriteLine(
            $"- {writes.Count} writes: 99 % {writes.Micros(99) / 1000:F0} ms, longest {writes.Micros(100) / 1000:F0} ms"
        );
        foreach (var (failure, count) in trial.Load.Failures)
            output.WriteLine($"- {count} failed: {failure}");
        foreach (var wave in trial.Waves)
            output.WriteLine($"- {wave}");
    }

    private sealed record Trial(ulong Elections, KubernetesResult Load, List<GroupResult> Waves)
    {
        public bool AllSucceeded => Load.Failures.Count == 0 && Waves.TrueForAll(static wave => wave.AllSucceeded);
    }
}
