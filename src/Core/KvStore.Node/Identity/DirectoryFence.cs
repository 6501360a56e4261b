using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Identities;

namespace KvStore.Node;

/// <summary>
/// Applies <see cref="FenceRules"/> to a data directory before its member runs. A fence is on disk before a caller
/// learns of it. While the member runs, <see cref="Acquaintances"/> own the record. One caller at a time.
/// </summary>
public sealed class DirectoryFence(IFileSystem files, NodeOptions options)
{
    private readonly IdentityFile _withLog = new(files, options);
    private readonly IdentityFile _withoutLog = IdentityFile.WithoutLog(files, options);

    public Fence? StoredWithoutLog => _withoutLog.Read()?.Fence;

    /// <inheritdoc cref="StartRules"/>
    public StartDecision Decide(StartFacts facts)
    {
        var decision = StartRules.Decide(facts, StoredWithoutLog);
        Judge(_withoutLog, _ => decision.Fence);
        return decision;
    }

    /// <summary>Replaces the fence of a directory with a log if the peers have removed its member.</summary>
    public StartDecision? JudgeRemoval(IReadOnlyList<AskedPeer> peers) =>
        Judge(_withLog, stored => FenceRules.OfRemoved(stored, peers)) is { } removal
            ? new StartDecision.Refuse(removal.Reason, IsRemoved: true)
            : null;

    /// <summary>For a node that has started fenced, and has replayed its log.</summary>
    public FencedLog Open(KvNode node, Prng prng)
    {
        var stored = _withLog.Read()!;
        var known = new Acquaintances(stored, node.Opened, prng);
        return new FencedLog(stored.Fence, known, node.Status, options.DataDirectory);
    }

    /// <inheritdoc cref="FenceRules.OfOwner"/>
    public Fence? JudgeOwner(NodeStatus status, OwnFlags flags, IReadOnlyList<AskedPeer> peers) =>
        Judge(_withLog, stored => FenceRules.OfOwner(status, flags, peers, stored.Fence));

    /// <summary>
    /// Returns the fence that holds for an opened log, or null. --force-new-cluster overrides the fence, because the
    /// operator has then chosen this data, whatever it lacks.
    /// </summary>
    internal Fence? JudgeLog(OpenedData opened)
    {
        if (files.Exists(_withoutLog.Path))
            _withoutLog.Delete();
        if (opened.IsNew || options.ForcesNewCluster)
            return null;
        return Judge(_withLog, stored => opened.IsDescribedBy(stored) ? FenceRules.OfLog(opened, stored.Fence) : null);
    }

    private static Fence? Judge(IdentityFile file, Func<Introduction, Fence?> rule)
    {
        var record = file.Read() ?? new Introduction();
        var fence = rule(record);
        if (fence is null)
            return null;
        // An unchanged fence is synced, because the process that stored it may have ended before its last sync.
        if (fence.Equals(record.Fence))
            file.SyncName();
        else
            file.Write(new Introduction(record) { Fence = fence });
        return fence;
    }
}

/// <summary>The data directory must not take part. The message is the one line that the operator sees.</summary>
public sealed class FencedException(string message, bool isRemoved) : Exception(message)
{
    public FencedException(Fence fence, string directory)
        : this(FenceReasons.Describe(fence, directory), fence.Kind == FenceKind.Removed) { }

    /// <summary>A removed member exits with code 0, so that its supervisor leaves it stopped.</summary>
    public bool IsRemoved => isRemoved;
}
