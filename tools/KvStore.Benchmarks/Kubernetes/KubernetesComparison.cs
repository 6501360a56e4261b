using System.Runtime.InteropServices;
using KvStore.Load;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>
/// Finds the most Kubernetes nodes that each server carries, and prints a line for each trial and then the servers'
/// costs. The servers take turns, because the machine's speed changes during a run. One run per instance.
/// </summary>
internal sealed class KubernetesComparison(KubernetesOptions options)
{
    /// <summary>
    /// A store takes up to this many times its values and their history on disk, with its log and its free pages.
    /// </summary>
    private const int DiskFactor = 2;

    private readonly List<KubernetesTrial> _trials = [];

    private IReadOnlyList<Side> Sides => options.Servers.Sides;

    /// <summary>The exit code: 1 if KvStore gave a wrong answer at any size, and 130 after an interrupt.</summary>
    public async Task<int> RunAsync()
    {
        // A trial that ends in order deletes its gigabytes.
        using var interrupt = new CancellationTokenSource();
        using var handler = PosixSignalRegistration.Create(PosixSignal.SIGINT, signal =>
        {
            signal.Cancel = !interrupt.IsCancellationRequested;
            interrupt.Cancel();
        });
        try
        {
            await CompareAsync(interrupt.Token);
        }
        catch (OperationCanceledException) when (interrupt.IsCancellationRequested)
        {
            return 130;
        }

        return _trials.Exists(static trial => trial is { Side: Side.Ours, Result.Faults.Examples.Count: > 0 }) ? 1 : 0;
    }

    private async Task CompareAsync(CancellationToken cancellationToken)
    {
        if (!Sides.All(CanList))
            throw new ArgumentException("--lists stream needs etcd 3.7 or later: give it with --etcd PATH");
        var most = MostThatFits();
        PrintHead(most);
        var searches = await SearchAsync(most, cancellationToken);

        // A server that passes at no size has its costs at the smallest size that it tried.
        int SizeOf(Side side) => searches[side].LargestPassed ?? searches[side].SmallestFailed!.Value;
        var common = Sides.Min(SizeOf);
        await RoundsAsync(common, cancellationToken);

        Console.WriteLine();
        foreach (var side in Sides)
            Console.WriteLine(KubernetesReport.Size(side, searches[side], _trials));
        Console.WriteLine();
        Console.WriteLine(KubernetesReport.Costs([.. Sides.SelectMany(side => TrialsOf(side, SizeOf(side)))]));
        if (options.Rounds > 0 && Sides.Max(SizeOf) > common)
            Console.WriteLine(KubernetesReport.Costs([.. Sides.SelectMany(side => TrialsOf(side, common))]));
        Console.WriteLine(KubernetesReport.Notes);
    }

    private async Task<Dictionary<Side, NodeSearch>> SearchAsync(int most, CancellationToken cancellationToken)
    {
        var factor = 1 + (options.GrowthPercent / 100.0);
        var searches = Sides.ToDictionary(
            static side => side,
            side => new NodeSearch(Math.Min(options.FromOf(side), most), options.Least, most, options.Steps, factor)
        );
        for (var round = 0; searches.Values.Any(static search => search.Next is not null); round++)
        {
            foreach (var side in options.Servers.Turns(round))
            {
                if (searches[side].Next is { } nodes)
                    searches[side].Note((await TrialAsync(side, nodes, cancellationToken)).Passed);
            }
        }

        return searches;
    }

    /// <summary>Runs the rounds of a size that the search has not run.</summary>
    private async Task RoundsAsync(int nodes, CancellationToken cancellationToken)
    {
        for (var round = 0; round < options.Rounds; round++)
        {
            foreach (var side in options.Servers.Turns(round))
            {
                if (TrialsOf(side, nodes).Count <= round)
                    await TrialAsync(side, nodes, cancellationToken);
            }
        }
    }

    private async Task<KubernetesTrial> TrialAsync(Side side, int nodes, CancellationToken cancellationToken)
    {
        _trials.Add(await KubernetesTrial.RunAsync(options, side, nodes, cancellationToken));
        Console.WriteLine(KubernetesReport.Row(_trials[^1]));
        return _trials[^1];
    }

    private List<KubernetesTrial> TrialsOf(Side side, int nodes) =>
        _trials.FindAll(trial => trial.Side == side && trial.Nodes == nodes);

    private bool CanList(Side side) =>
        options.Listing == Listing.Pages || ServerProgram.Of(options.Servers.ProgramOf(side)).HasRangeStream;

    private int MostThatFits()
    {
        var free = VolumeModel.OfMembers is { } volume
            ? KubernetesTrial.Members * ((long)volume.Gigabytes << 30)
            : new DriveInfo(Path.GetTempPath()).AvailableFreeSpace;
        double Needed(KubernetesModel model) =>
            KubernetesTrial.Members
            * DiskFactor
            * (model.StoredBytes + (model.WrittenBytesPerSecond * (options.WarmUp + options.Duration).TotalSeconds));
        for (var nodes = options.Most; nodes >= options.Least; nodes--)
        {
            if (Needed(KubernetesModel.Of(nodes)) <= free)
                return nodes;
        }

        throw new InvalidOperationException(
            Invariant(
                $"there is too little space for {options.Least:N0} nodes; set TMPDIR to a larger disk, or raise --volume-gigabytes"
            )
        );
    }

    private void PrintHead(int most)
    {
        Console.WriteLine(options.Servers.Describe());
        Console.WriteLine(KubernetesReport.Legend(options));
        if (options.OtherWarmUp is not null)
            Console.WriteLine("The warm-up is not the default, so the sizes of this run do not count.");
        if (most < options.Most)
            Console.WriteLine(Invariant($"The disk has room for {most:N0} nodes."));
        Console.WriteLine($"\n{KubernetesReport.RowsHead}");
    }
}
