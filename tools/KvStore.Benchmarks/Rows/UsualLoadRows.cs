using KvStore.Load;

namespace KvStore.Benchmarks;

/// <summary>What a cluster costs far below its limit, where few calls share a wake-up.</summary>
internal static class UsualLoadRows
{
    private const int Nodes = 300;

    private const string Method =
        "The figures are the CPU time of three members with mutual TLS, all together. Each round has new clusters, "
        + "which first rest for 5 s with empty stores. Then they carry the load of `kvctl bench kubernetes` for one "
        + "period of 30 s. So lists and counts come ten times as often as in Kubernetes, and no compaction deletes "
        + "history. The lists use Range, not RangeStream.";

    private static readonly TimeSpan _rest = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(30);

    public static RowGroup All()
    {
        Row[] rows = [new("at rest", Unit.Cores, RestAsync), new("300 Kubernetes nodes", Unit.Cores, NodesAsync)];
        return new RowGroup("A usual load", KubernetesTrial.Members, ClusterLifetime.Round, rows)
        {
            Method = Method,
            UsesTls = true,
            PinsFiles = true,
            PrepareAsync = static cluster => cluster.SettleAsync(),
        };
    }

    private static async Task<Measurement> RestAsync(RowRun run)
    {
        var cpu = new CpuMeter(run.Cluster);
        cpu.Note(begins: true);
        await Task.Delay(_rest);
        cpu.Note(begins: false);
        return new Measurement { Figure = cpu.Cores }.WithPeaksOf(run.Cluster);
    }

    /// <summary>Failed calls and wrong answers lose the round. The limits of latency are not checked here.</summary>
    private static async Task<Measurement> NodesAsync(RowRun run)
    {
        var cpu = new CpuMeter(run.Cluster);
        Measurement? measured = null;
        void Note(bool begins)
        {
            cpu.Note(begins);
            if (begins)
                run.Cluster.Memory.Forget();
            else
                measured = new Measurement { Figure = cpu.Cores }.WithPeaksOf(run.Cluster);
        }

        using var load = new KubernetesLoad(run.Cluster);
        var nodes = new KubernetesRun(load.Plan(Nodes, _period, BenchmarkOptions.WarmUp, duration: _period, Note));
        var result = await nodes.RunAsync(CancellationToken.None);
        foreach (var trouble in result.Failures.Keys.Concat(result.Faults.Examples))
            await Console.Error.WriteLineAsync(trouble);
        return measured! with { Failures = nodes.Troubles };
    }
}
