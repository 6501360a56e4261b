using KvStore.Archive;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// Checks that the backup archive gets each change that some member still holds. If the archive knows that changes are
/// missing, it must not offer an older state as the latest. A member still holds its changes after a recovery or
/// restore, because the new data directory inherits the upload queue.
/// </summary>
internal sealed class HeldChanges(ProcedureRun run, ArchiveOptions options, Func<ulong, ArchiveReader> openReader)
{
    /// <summary>
    /// Within this many ticks after a member learns its history ID (the random ID of its cluster's incarnation), the
    /// archive's upload queue has stored that ID.
    /// </summary>
    private const int TicksUntilRecorded = 5;

    /// <summary>
    /// The archive is polled rarely, because reading it takes more processor time than simulating a second.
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
    /// Records that a recovery or restore has replaced a member's data. <paramref name="continuesData"/> is true if the
    /// new data was made from the old data, and not from a backup.
    /// </summary>
    public void OnReplaced(InstalledMember old, InstalledMember heir, bool continuesData)
    {
        // The old member's queued changes can be uploaded only if the queue has had time to store its history ID, which
        // names the cluster's folder in the archive.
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
    /// Returns the position that a restore of the cluster's latest archived state would reach, or null if that restore
    /// is refused.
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
    /// Describes which of this cluster's changes the archive lacks. Returns null if the archive has every change that
    /// members can still supply.
    /// </summary>
    private string? WhatIsMissing(TrueCluster cluster)
    {
        if (cluster.HasMajority && LatestOffered(cluster)?.Revision != cluster.Leader?.Reached)
            return $"the archive does not offer the latest state of {cluster.Name}";
        if (cluster.HasMajority || cluster.History == 0)
            return null;
        using var reader = openReader(cluster.History);
        // Require nothing if no full backup precedes the latest archived changes. They cannot be restored then, and a
        // cluster without a majority may be unable to write a full backup.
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

    /// <summary>
    /// Records that the cluster Successor was created from the data of a member of Parent, which had applied up to the
    /// revision Reached.
    /// </summary>
    private sealed record Continuation(TrueCluster Parent, Revision Reached, TrueCluster Successor);
}
