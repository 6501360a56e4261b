using KvStore.Grpc;
using KvStore.Load;

namespace KvStore.Benchmarks;

/// <summary>One run of the Kubernetes load on a fresh cluster of three members with mutual TLS.</summary>
/// <param name="Side">Whose cluster it was.</param>
/// <param name="Nodes">The size.</param>
/// <param name="Listing">How the keys were listed.</param>
/// <param name="Result">Null if the run broke off.</param>
/// <param name="Costs">Null if the run broke off.</param>
/// <param name="Reasons">Why the size does not pass.</param>
internal sealed record KubernetesTrial(
    Side Side,
    int Nodes,
    Listing Listing,
    KubernetesResult? Result,
    TrialCosts? Costs,
    IReadOnlyList<string> Reasons
)
{
    public const int Members = 3;

    public bool Passed => Reasons.Count == 0;

    public static async Task<KubernetesTrial> RunAsync(
        KubernetesOptions options,
        Side side,
        int nodes,
        Listing listing,
        CancellationToken cancellationToken
    )
    {
        var program = options.ProgramOf(side);
        using var cluster = await MeasuredCluster.StartAsync(
            program,
            Members,
            further: ServerProgram.Of(program).KubeadmFlags,
            usesTls: true
        );
        using var channels = new Channels(cluster, connections: Members * (1 + KubernetesModel.Resources), Members);
        var sets = channels.All.Chunk(Members).ToArray();
        var members = TimeSpan.Zero;
        var load = TimeSpan.Zero;
        TrialCosts? costs = null;
        void OnMeasuring(bool begins)
        {
            // At the start these become the times so far, and at the end the times since then.
            members = cluster.CpuTime() - members;
            load = Environment.CpuUsage.TotalTime - load;
            if (begins)
                cluster.Memory.Forget();
            else
                costs = new(
                    members / options.Duration,
                    load / options.Duration,
                    cluster.Memory.ResidentPeak,
                    cluster.Memory.OwnPeak,
                    cluster.DiskBytes() / Members / (1024.0 * 1024)
                );
        }

        var run = new KubernetesRun(
            new KubernetesPlan
            {
                Model = KubernetesModel.Of(nodes),
                Prefix = "/registry/",
                Channels = sets[0],
                ResourceChannels = sets[1..],
                Options = ClusterLoad.Options,
                Period = options.Period,
                Duration = options.Duration,
                WarmUp = options.WarmUp,
                MayUseRangeStream = listing == Listing.Stream,
                OnMeasuring = OnMeasuring,
            }
        );
        try
        {
            var result = await run.RunAsync(cancellationToken);
            return new(side, nodes, listing, result, costs, [.. result.Reasons, .. result.Faults.Examples]);
        }
        catch (Exception failed) when (failed is GrpcException or IOException)
        {
            // The fill was refused, or a member has ended and has no figures in /proc.
            cancellationToken.ThrowIfCancellationRequested();
            return new(side, nodes, listing, Result: null, Costs: null, [$"broke off: {failed.Message}"]);
        }
    }
}

/// <summary>What the measured time of a trial cost.</summary>
/// <param name="Cores">The processor time of all members for each second.</param>
/// <param name="LoadCores">The same for the load.</param>
/// <param name="ResidentMegabytes">The largest resident set of a member.</param>
/// <param name="OwnMegabytes">The same without mapped files.</param>
/// <param name="DiskMegabytes">The mean data directory at the end.</param>
internal sealed record TrialCosts(
    double Cores,
    double LoadCores,
    double ResidentMegabytes,
    double OwnMegabytes,
    double DiskMegabytes
);
