using KvStore.Archive;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// Checks that the archive gets each change that some member still has, and that it offers no older state in the place
/// of changes that it knows to be missing. A member also counts if a procedure has replaced its data, because the new
/// data directory inherits its queue.
/// </summary>
internal sealed class HeldChanges(ProcedureRun run, ArchiveOptions options, Func<ulong, ArchiveReader> openReader)
{
    /// <summary>
    /// A member's queue records the history ID within this many ticks after the member has learned it.
    /// </summary>
    private const int TicksUntilRecorded = 5;

    /// <summary>
    /// Polls are rare: each reads the archive, which takes more processor time than a simulated second.
    /// </summary>
    private static readonly TimeSpan _lookInterval = TimeSpan.FromSeconds(1);

    private readonly Dictionary<InstalledMember, GapJudge> _judges = [];
    private readonly Dictionary<InstalledMember, InstalledMember> _heirs = [];
    private readonly Dictionary<InstalledMember, int> _ticksWithHistory = [];
    private readonly List<Continuation> _continuations = [];

    private SimulatedWorld World => run.World;

    public GapJudge JudgeOf(InstalledMember member)
    {
        _judges.TryAdd(member, new GapJudge(World, options, member.Data.Disk));
        return _judges[member];
    }

    public void OnTickWithHistory(InstalledMember member) =>
        _ticksWithHistory[member] = _ticksWithHistory.GetValueOrDefault(member) + 1;

    /// <summary>
    /// Records that a procedure has replaced a member's data. <paramref name="continuesData"/> is true if the new data
    /// was made from the old data, and not from a backup.
    /// </summary>
    public void OnReplaced(InstalledMember old, InstalledMember heir, bool continuesData)
    {
        // A queue cannot be uploaded unless it has recorded its history ID.
        if (_ticksWithHistory.GetValueOrDefault(old) < TicksUntilRecorded)
            return;
        _heirs[old] = heir;
        if (continuesData)
            _continuations.Add(new Continuation(old.Cluster, old.Reached, heir.Cluster));
    }

    public void OnGap(InstalledMember writer, LogIndex end)
    {
        if (HolderAfter(writer.Cluster, end) is { } holder)
            World.Fail($"{writer} has left a gap after entry {end}, although {holder} has the next change");
        World.Sometimes("a gap was one that no member could fill");
    }

    /// <summary>
    /// The state that a restore of the cluster's latest change gives; null if the archive refuses it.
    /// </summary>
    public ArchivePosition? LatestOffered(TrueCluster cluster)
    {
        try
        {
            using var reader = openReader(cluster.History);
            return ArchiveReplay.To(reader, ArchiveMoment.Latest).SpanEnd;
        }
        catch (ArchiveException)
        {
            return null;
        }
    }

    public void JudgeEnd()
    {
        run.Must(() => run.Clusters.All(cluster => WhatIsMissing(cluster) is null), DescribeMissing, _lookInterval);
        if (World.Failure is not null)
            return;
        foreach (var cluster in run.Clusters.Where(static cluster => cluster is { HasMajority: true, History: > 0 }))
            MustRestore(cluster);
        foreach (
            var continuation in _continuations.Where(static continuation =>
                continuation.Successor is { HasMajority: true, History: > 0 }
            )
        )
            MustNotHideGap(continuation);
    }

    private InstalledMember? HolderAfter(TrueCluster cluster, LogIndex end) =>
        _judges.Keys.FirstOrDefault(member =>
            member.Cluster == cluster
            && !cluster.HasRemoved(member)
            && StillHasQueue(member)
            && _judges[member].HeldAfter(end) is not null
        );

    private bool StillHasQueue(InstalledMember member) =>
        _heirs.TryGetValue(member, out var heir)
            ? StillHasQueue(heir)
            : member is { IsInstalled: true, HasExited: false };

    private string DescribeMissing() => string.Join("; ", run.Clusters.Select(WhatIsMissing).OfType<string>());

    /// <summary>
    /// Describes what the archive lacks of this cluster. Null if it has every change that it can still get.
    /// </summary>
    private string? WhatIsMissing(TrueCluster cluster)
    {
        if (cluster.HasMajority && LatestOffered(cluster)?.Revision != cluster.Leader?.Reached)
            return $"the archive does not offer the latest state of {cluster.Name}";
        if (cluster.HasMajority || cluster.History == 0)
            return null;
        using var reader = openReader(cluster.History);
        // Changes without a base cannot be restored, and a lost cluster may be unable to write one.
        if (ArchiveSpans.Of(reader) is not [.., { IsLast: true, End.Index: var end }])
            return null;
        return HolderAfter(cluster, end) is { } holder
            ? $"the archive ends at entry {end}, although {holder} had the next change"
            : null;
    }

    private void MustRestore(TrueCluster cluster)
    {
        using var reader = openReader(cluster.History);
        using var store = StateText.Restore(ArchiveReplay.To(reader, ArchiveMoment.Latest));
        using var view = MvccStore.Open(store, new MvccOptions { FrequentPairsMax = 1 }, NoTrace.Instance).OpenView();
        cluster.MustHaveAllWrites(view, $"the archive of {cluster.Name}");
        if (ArchiveVerification.Of(reader).Faults is [var fault, ..])
            World.Fail($"the archive of {cluster.Name} is not intact: {fault}");
        World.Sometimes("a restored state was compared");
    }

    private void MustNotHideGap(Continuation continuation)
    {
        var (parent, reached, successor) = continuation;
        var offered = LatestOffered(parent);
        if (offered?.Revision < reached)
            World.Fail(
                $"the archive offers {offered} as the latest state of {parent.Name}, although {successor.Name} continues from revision {reached}"
            );
        World.Sometimes(
            offered is null ? "the end of a recovered history was refused" : "a recovered history was complete"
        );
    }

    /// <summary>A cluster that was made from the data of a member that had applied up to a revision.</summary>
    private sealed record Continuation(TrueCluster Parent, Revision Reached, TrueCluster Successor);
}
