using System.Runtime.InteropServices;
using KvStore.Load;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>
/// Finds the most Kubernetes nodes that KvStore and etcd carry, and prints a line for each trial and then the
/// comparison of their costs with both ways of listing. The two take turns, because the machine's speed changes during
/// a run. One run per instance.
/// </summary>
internal sealed class KubernetesComparison(KubernetesOptions options)
{
    /// <summary>
    /// A store takes up to this many times its values and their history on disk, with its log and its free pages.
    /// </summary>
    private const int DiskFactor = 2;

    private static readonly Side[] Sides = [Side.Etcd, Side.Ours];

    private readonly List<KubernetesTrial> _trials = [];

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
        if (!Sides.All(side => CanList(side, options.Listing)))
            throw new ArgumentException("--lists stream needs etcd 3.7 or later: give it with --etcd PATH");
        var most = MostThatFits();
        PrintHead(most);
        var searches = Sides.ToDictionary(
            static side => side,
            _ => new NodeSearch(Math.Min(options.From, most), options.Least, most, options.Steps)
        );
        while (searches.Values.Any(static search => search.Next is not null))
        {
            foreach (var side in Sides)
            {
                if (searches[side].Next is { } nodes)
                    searches[side].Note((await TrialAsync(side, nodes, options.Listing, cancellationToken)).Passed);
            }
        }

        // If etcd passes at no size, the costs are compared at the smallest that it tried.
        var size = searches[Side.Etcd].LargestPassed ?? searches[Side.Etcd].SmallestFailed!.Value;
        var searched = _trials.ToArray();
        foreach (var listing in Enum.GetValues<Listing>())
            await RoundsAsync(size, listing, cancellationToken);
        Console.WriteLine();
        Console.WriteLine(KubernetesReport.Sizes(searches[Side.Ours], searches[Side.Etcd]));
        if (searches.Values.All(static search => search.LargestPassed is null))
            Console.WriteLine(KubernetesReport.Percentiles(searched));
        foreach (var listing in Enum.GetValues<Listing>())
            Console.WriteLine(
                KubernetesReport.Costs(TrialsOf(Side.Ours, size, listing), TrialsOf(Side.Etcd, size, listing))
            );
        Console.WriteLine(KubernetesReport.CostsNote);
    }

    /// <summary>Runs all rounds of a size. A trial of the search counts as the first round.</summary>
    private async Task RoundsAsync(int nodes, Listing listing, CancellationToken cancellationToken)
    {
        for (var round = 0; round < options.Rounds; round++)
        {
            foreach (var side in Sides)
            {
                if (CanList(side, listing) && TrialsOf(side, nodes, listing).Count <= round)
                    await TrialAsync(side, nodes, listing, cancellationToken);
            }
        }
    }

    private async Task<KubernetesTrial> TrialAsync(
        Side side,
        int nodes,
        Listing listing,
        CancellationToken cancellationToken
    )
    {
        _trials.Add(await KubernetesTrial.RunAsync(options, side, nodes, listing, cancellationToken));
        Console.WriteLine(KubernetesReport.Row(_trials[^1]));
        return _trials[^1];
    }

    private List<KubernetesTrial> TrialsOf(Side side, int nodes, Listing listing) =>
        _trials.FindAll(trial => trial.Side == side && trial.Nodes == nodes && trial.Listing == listing);

    private bool CanList(Side side, Listing listing) =>
        listing == Listing.Pages || ServerProgram.Of(options.ProgramOf(side)).HasRangeStream;

    private int MostThatFits()
    {
        var free = new DriveInfo(Path.GetTempPath()).AvailableFreeSpace;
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
                $"{Path.GetTempPath()} has too little free space for {options.Least:N0} nodes; set TMPDIR to a larger disk"
            )
        );
    }

    private void PrintHead(int most)
    {
        foreach (var line in Machine.Lines())
            Console.WriteLine(line);
        foreach (var program in Sides.Select(options.ProgramOf))
            Console.WriteLine($"{program}: {ServerProgram.Of(program).VersionLine}");

        Console.WriteLine(
            Invariant(
                $"Three members with mutual TLS and kubeadm's settings. Each trial measures {options.Duration.TotalSeconds} s, with a compaction every {options.Period.TotalSeconds} s."
            )
        );
        if (most < options.Most)
            Console.WriteLine(Invariant($"The disk has room for {most:N0} nodes."));
        Console.WriteLine($"\n{KubernetesReport.RowsHead}");
    }
}
