using System.Diagnostics;
using KvStore.Client;
using KvStore.Load;
using KvStore.Testing;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>
/// What read replicas cost the voters. Each setting gets a new cluster in each round, in turn. Replicas that run take
/// their processor time from the same machine, so the leader's own time says more than the rate. The last column shows
/// how much of the machine they take.
/// </summary>
internal sealed class ReplicaRun(BenchmarkOptions options)
{
    private const int Voters = 3;

    private static readonly KeySpace Keys = new();

    private static readonly Setting[] Settings =
    [
        new("no replica", Replicas: 0),
        new("three frozen replicas", Replicas: 3, IsFrozen: true),
        new("three replicas, 100 ms away", Replicas: 3, IsFar: true),
        new("a replica with one watcher", Replicas: 1, Watchers: 1),
        new("a replica with 1,000 watchers", Replicas: 1, Watchers: 1000),
    ];

    public async Task<int> RunAsync()
    {
        var results = Settings.ToDictionary(static setting => setting, static _ => new List<Turn>());
        for (var round = 0; round < options.Rounds; round++)
        {
            foreach (var setting in round % 2 == 0 ? Settings : Settings.Reverse())
                results[setting].Add(await MeasureAsync(setting));
        }

        Console.WriteLine(
            Invariant($"Medians of {options.Rounds} rounds; 200 clients put 256 B at the leader of three voters.\n")
        );
        Console.WriteLine(
            "| Beside the voters | puts/s | of the first row | the leader's processor µs a put | of the first row | the replicas' share of the cores |"
        );
        Console.WriteLine("|---|--:|--:|--:|--:|--:|");
        var medians = results
            .Values.Select(static turns => new Turn(
                Median.Of(turns.Select(static turn => turn.Rate)),
                Median.Of(turns.Select(static turn => turn.Micros)),
                Median.Of(turns.Select(static turn => turn.ReplicaShare))
            ))
            .ToList();
        foreach (var (setting, (rate, micros, share)) in Settings.Zip(medians))
            Console.WriteLine(
                Invariant(
                    $"| {setting.Name} | {rate:N0} | {rate / medians[0].Rate:0.00} | {micros:0.0} | {micros / medians[0].Micros:0.00} | {share:P0} |"
                )
            );
        return 0;
    }

    private async Task<Turn> MeasureAsync(Setting setting)
    {
        using var cluster = await MeasuredCluster.StartAsync(options.ServerPath, Voters);
        using var channels = new Channels(cluster, connections: 20, members: 1);
        var replicas = new List<ServerProcess>();
        var links = new List<FaultyLink>();
        try
        {
            foreach (
                var plain in ServerProcess.Cluster(
                    options.ServerPath,
                    Path.Combine(cluster.Folder, "replicas"),
                    Voters,
                    "http",
                    static _ => []
                )[..setting.Replicas]
            )
            {
                links.Add(new FaultyLink(plain.PeerPort));
                replicas.Add(
                    await JoinAsync(
                        cluster,
                        plain,
                        setting.IsFar ? links[^1].Endpoint : Invariant($"127.0.0.1:{plain.PeerPort}")
                    )
                );
            }

            links.ForEach(static link => link.Set(LinkFault.Delays));
            foreach (var frozen in setting.IsFrozen ? replicas : [])
                frozen.Process.Signal(ChildProcess.SignalStop);
            using var watching = new KvClient(replicas.FirstOrDefault()?.Endpoint ?? cluster.Endpoints[0]);
            // Each watches one of the keys that are written.
            foreach (var number in Enumerable.Range(0, setting.Watchers))
                _ = DrainAsync(await watching.Watch.StartAsync(KvBytes.FromBytes(Keys.Key(number).ToByteArray())));

            var spent = TimeSpan.Zero;
            var spentByReplicas = TimeSpan.Zero;
            var plan = new LoadPlan
            {
                Channels = channels.All,
                Clients = 200,
                WarmUp = options.WarmUp / 2,
                Duration = options.Duration,
                FinishesCalls = true,
                OnMeasuring = _ =>
                {
                    spent = ProcessorTimeOf(cluster.Processes[0]) - spent;
                    spentByReplicas =
                        replicas.Aggregate(TimeSpan.Zero, static (sum, replica) =>
                            sum + ProcessorTimeOf(replica.Process.Id)
                        ) - spentByReplicas;
                },
            };
            var result = await new LoadRun(new PutWorkload(Keys, ClusterLoad.Options), plan).RunAsync(
                CancellationToken.None
            );
            return result.Failures.Count == 0
                ? new Turn(
                    result.PerSecond,
                    spent.TotalMicroseconds / result.Done,
                    spentByReplicas / (options.Duration * Environment.ProcessorCount)
                )
                : throw new InvalidOperationException($"calls failed: {string.Join("; ", result.Failures.Keys)}");
        }
        finally
        {
            replicas.ForEach(static replica => replica.Dispose());
            foreach (var link in links)
                await link.DisposeAsync();
        }
    }

    private static async Task<ServerProcess> JoinAsync(MeasuredCluster cluster, ServerProcess plain, string peerAddress)
    {
        using var client = new KvClient(cluster.Endpoints[0]);
        var name = "replica-" + plain.Name;
        var url = "http://" + peerAddress;
        var added = await client.Cluster.SetReplicaAsync(new() { PeerUrls = { url }, IsReadReplica = true });
        var members = added.Members.Select(member =>
            $"{(member.ID == added.Member.ID ? name : member.Name)}={member.PeerURLs[0]}"
        );
        var replica = plain.With(
            $"--name={name}",
            $"--initial-advertise-peer-urls={url}",
            $"--initial-cluster={string.Join(',', members)}",
            "--initial-cluster-state=existing"
        );
        replica.Start();
        await replica.UntilReadyAsync();
        return replica;
    }

    /// <summary>Ends with an error when the client is disposed.</summary>
    private static async Task DrainAsync(KeyWatch watch)
    {
        while (true)
            await watch.ReadAsync();
    }

    private static TimeSpan ProcessorTimeOf(int id)
    {
        using var process = Process.GetProcessById(id);
        return process.TotalProcessorTime;
    }

    private sealed record Turn(double Rate, double Micros, double ReplicaShare);

    private sealed record Setting(
        string Name,
        int Replicas,
        bool IsFrozen = false,
        bool IsFar = false,
        int Watchers = 0
    );
}
