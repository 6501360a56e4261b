using KvStore.Benchmarks;
using KvStore.Testing;

namespace KvStore.Load.Tests;

/// <summary>
/// One load scenario of <see cref="Conditions"/>: a fresh cluster, its faults, and its groups of callers.
/// </summary>
internal sealed record Condition(string Name)
{
    /// <summary>
    /// The time into a run at which a stall or the late groups begin. The delay lets a server that adapts to its load
    /// see normal conditions first.
    /// </summary>
    private static readonly TimeSpan _changeStart = TimeSpan.FromSeconds(3);

    /// <summary>
    /// How long a part of the cluster is stalled. This is less than the 5 s call timeout of CallerGroup.Quiet.
    /// </summary>
    private static readonly TimeSpan _stallLength = TimeSpan.FromSeconds(3);

    public required CallerGroup[] Groups { get; init; }

    /// <summary>Groups that start some seconds after the other groups.</summary>
    public CallerGroup[] LateGroups { get; init; } = [];

    public int Members { get; init; } = 3;

    public int Seconds { get; init; } = 15;

    public string[] Flags { get; init; } = [];

    /// <summary>The keys that the store has before the calls begin.</summary>
    public KeySpace? Stored { get; init; }

    /// <summary>The delay that is added to the syncs of each member.</summary>
    public TimeSpan? SyncDelay { get; init; }

    /// <summary>One in this many syncs gets the <see cref="SyncDelay"/>.</summary>
    public int SlowSyncEvery { get; init; } = 1;

    /// <summary>Impairs the links between the members.</summary>
    public Action<FaultyLink>? Links { get; init; }

    public Stall Stall { get; init; }

    /// <summary>
    /// The slowest call must take at least this long, which proves that the disk or the link was really slowed down.
    /// </summary>
    public int LongestMillisMin { get; init; }

    /// <summary>True if the load is CPU-bound, so that etcd and KvStore cannot be measured at the same time.</summary>
    public bool IsBusy => SyncDelay is null && Links is null && Stall == Stall.None;

    public async Task<GroupResult[]> RunAsync(string program)
    {
        await using var links = Links is null ? null : new PeerLinks(Links);
        using var cluster = await MeasuredCluster.StartAsync(program, Members, further: Flags, links: links);
        if (Stored is not null)
            await cluster.FillAsync(Stored);
        using var slowSyncs = SyncDelay is { } delay
            ? await SlowSyncs.StartAsync(cluster.Processes, delay, SlowSyncEvery)
            : null;

        var duration = TimeSpan.FromSeconds(Seconds);
        var runs = Groups.Select(group => group.RunAsync(cluster, duration)).ToList();
        await Task.Delay(_changeStart);
        runs.AddRange(LateGroups.Select(group => group.RunAsync(cluster, duration - _changeStart)));
        if (Stall != Stall.None)
            await StallAsync(cluster.Processes);
        return await Task.WhenAll(runs);
    }

    private async Task StallAsync(IReadOnlyList<int> members)
    {
        if (Stall == Stall.Disks)
        {
            using var hanging = await SlowSyncs.StartAsync(members, _stallLength, everyNth: 1);
            await Task.Delay(_stallLength);
        }
        else
        {
            var follower = members[(int)Route.Follower];
            ChildProcess.Signal(follower, ChildProcess.SignalStop);
            await Task.Delay(_stallLength);
            ChildProcess.Signal(follower, ChildProcess.SignalContinue);
        }
    }
}

/// <summary>The part of the cluster that stalls once during a run, for some seconds.</summary>
internal enum Stall
{
    None,
    Disks,
    Follower,
}
