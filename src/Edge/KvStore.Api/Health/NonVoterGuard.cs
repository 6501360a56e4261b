using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Suspends a member without a vote where a voter would raise an alarm for the whole cluster: if the keys do not
/// fit into its memory, or if its data differs (ADR 0071).
/// </summary>
public sealed class NonVoterGuard(IKvNode node, KeyMemory keys)
{
    /// <summary>
    /// A call between members, without content. Needs <see cref="Platform.PeerFeatures.ReadReplicas"/>.
    /// </summary>
    public const string DiffersMethod = "state/differs";

    /// <summary>
    /// Above its share, the index takes the heap that the member needs for its work. Up to here, it waits for a
    /// compaction.
    /// </summary>
    private const double FillMax = 1.25;

    private static readonly Suspension _differs = new(
        KvStoreErrors.DataDiffers + ": remove it, and add it as before, with an empty data directory",
        TakesEntries: true
    );
    private static readonly Suspension _full = new(
        "the keys do not fit into its memory: compact, delete keys, or raise its memory limit",
        TakesEntries: true
    );
    private static readonly Suspension _overfull = new(
        "the keys do not fit into its memory, so it takes no more changes: raise its memory limit",
        TakesEntries: false
    );

    private volatile bool _hasOtherData;
    private Suspension? _shown;

    /// <summary>
    /// Called whenever the leader says that this member's data differs. Keep that for the next start, and set
    /// <see cref="HasOtherData"/> then.
    /// </summary>
    public Action? OnOtherData { get; set; }

    /// <summary>Called with null when the member serves again.</summary>
    public Action<Suspension?>? OnChanged { get; set; }

    public bool HasOtherData
    {
        get => _hasOtherData;
        set => _hasOtherData = value;
    }

    /// <summary>One thread.</summary>
    internal void OnTick()
    {
        var status = node.Status;
        var wanted =
            !status.IsLearner ? null
            : keys.Fill > FillMax ? _overfull
            : HasOtherData ? _differs
            : keys.IsFull ? _full
            : null;
        if (wanted != (status.Suspension == Suspension.ForDisk ? null : status.Suspension))
            node.TryAsk(RequestId.None, new NodeRequest.Suspend(wanted));
        if (status.Suspension != _shown && OnChanged is { } onChanged)
        {
            _shown = status.Suspension;
            onChanged(_shown);
        }
    }

    internal Reply AnswerDiffers()
    {
        HasOtherData = true;
        OnOtherData?.Invoke();
        return default;
    }
}
