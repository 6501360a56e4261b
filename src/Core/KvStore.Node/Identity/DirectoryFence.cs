using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Identities;

namespace KvStore.Node;

/// <summary>
/// Keeps the fence of a data directory on disk while its member starts (FENCES.md). A fence is on disk before a caller
/// learns of it. While the member runs, its <see cref="IdentityRecord"/> owns the file. One caller at a time.
/// </summary>
public sealed class DirectoryFence(IFileSystem files, NodeOptions options)
{
    private readonly IdentityFile _withLog = new(files, options);
    private readonly IdentityFile _withoutLog = IdentityFile.WithoutLog(files, options);

    /// <summary>The fence of the opened log, until <see cref="FenceLifting"/> has lifted it.</summary>
    private Fence? _standing;

    public Fence? StoredWithoutLog => _withoutLog.Read()?.Fence;

    /// <inheritdoc cref="StartRules"/>
    public StartDecision Decide(StartFacts facts)
    {
        var decision = StartRules.Decide(facts, StoredWithoutLog);
        Store(_withoutLog, decision.Fence);
        return decision;
    }

    /// <summary>For a node that has started fenced, and has replayed its log.</summary>
    public FencedLog Open(KvNode node, Prng prng)
    {
        var own = new Handshakes(new IdentityRecord(_withLog.Read(), node.Opened, prng));
        return new FencedLog(_standing!, own, node.Status, options.DataDirectory);
    }

    /// <inheritdoc cref="FencedLog.Decide"/>
    public StartDecision Decide(FencedLog log, IReadOnlyList<AskedPeer> peers, Instant now)
    {
        var decision = log.Decide(peers, now);
        Check.That(decision is StartDecision.Start || decision.Fence is not null, "FENCE-1: a wait keeps its fence");
        SetStanding(decision.Fence);
        return decision;
    }

    /// <inheritdoc cref="FenceRules.OfOwner"/>
    public Fence? JudgeOwner(NodeStatus status, OwnFlags flags, IReadOnlyList<AskedPeer> peers)
    {
        Check.That(_standing is null or { Kind: FenceKind.OtherOwner }, "FENCE-1: the log is judged before its owner");
        SetStanding(FenceRules.OfOwner(status, flags, peers, _standing));
        return _standing;
    }

    /// <summary>Returns the fence that holds for the log that was just opened, or null.</summary>
    internal Fence? JudgeLog(OpenedData opened)
    {
        if (files.Exists(_withoutLog.Path))
            _withoutLog.Delete();
        var record = opened.IsNew ? null : _withLog.Read();
        // A directory of 0.1.1 or 0.2.782 has no IDs, and gets a record that has nothing but its fence.
        var stored = opened.IsDescribedBy(record) || record is { Member: 0 } ? record!.Fence : null;
        var evidence = new FenceEvidence.OpenedLog(opened.LogEnd, options.ForcesNewCluster);
        SetStanding(FenceLifting.Remaining(stored, evidence));
        return _standing;
    }

    /// <summary>Stores and returns the record with which the member takes part. This erases a lifted fence.</summary>
    internal IdentityRecord BeginRun(OpenedData opened, Prng prng)
    {
        Check.That(_standing is null, "FENCE-1: a member takes part only after its fence was lifted");
        var stored = opened.IsNew ? null : _withLog.Read();
        var unfenced = stored is null ? null : new Introduction(stored) { Fence = null };
        var record = new IdentityRecord(unfenced, opened, prng);
        if (!record.Content.Equals(stored))
            _withLog.Write(record.Content);
        return record;
    }

    private void SetStanding(Fence? fence)
    {
        if (!Equals(fence, _standing))
            Store(_withLog, fence);
        _standing = fence;
    }

    private static void Store(IdentityFile file, Fence? fence)
    {
        if (fence is null)
            return;
        var record = file.Read() ?? new Introduction();
        // An unchanged fence is synced, because the process that stored it may have ended before its last sync.
        if (fence.Equals(record.Fence))
            file.SyncName();
        else
            file.Write(new Introduction(record) { Fence = fence });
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
