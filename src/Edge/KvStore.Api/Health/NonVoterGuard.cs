using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Conditions;
using KvStore.StateMachine;
using Microsoft.Extensions.Logging;

namespace KvStore.Api;

/// <summary>
/// Suspends a non-voter whose keys do not fit into memory or whose data differs. A voter would raise a cluster-wide
/// alarm instead (ADR 0071).
/// </summary>
public sealed class NonVoterGuard
{
    /// <summary>An empty peer call that tells a learner that its data differs.</summary>
    public const string DiffersMethod = "state/differs";

    /// <summary>
    /// A non-voter stops accepting log entries when its keys use more than this multiple of their memory limit, because
    /// the index would use up the heap. Below that, it keeps accepting entries, and waits for a compaction. Above
    /// it, only a snapshot (<see cref="FittingSnapshots"/>) or a higher memory limit brings the member back.
    /// </summary>
    private const double FillMax = 1.25;

    private static readonly Suspension _full = new(
        SuspensionCause.Memory,
        "the keys do not fit into its memory",
        "compact, delete keys, or raise its memory limit",
        TakesEntries: true
    );
    private static readonly Suspension _overfull = new(
        SuspensionCause.Memory,
        "the keys do not fit into its memory, so it takes no more changes",
        "compact, delete keys, or raise its memory limit",
        TakesEntries: false
    );

    private readonly IKvNode _node;
    private readonly KeyMemory _keys;
    private readonly FittingSnapshots _snapshots;
    private readonly ILogger _logger;
    private volatile bool _hasOtherData;
    private Suspension? _shown;
    private bool? _wasReadReplica;

    internal NonVoterGuard(IKvNode node, KeyMemory keys, FittingSnapshots snapshots, ILogger logger)
    {
        (_node, _keys, _snapshots, _logger) = (node, keys, snapshots, logger);
    }

    /// <summary>
    /// Called each time the leader reports that this member's data differs. Persist that, and set
    /// <see cref="HasOtherData"/> at the next start.
    /// </summary>
    public Action? OnOtherData { get; set; }

    /// <summary>
    /// Called with true if this member is a read replica: once when its role is known, and again at each change.
    /// </summary>
    public Action<bool>? OnRole { get; set; }

    public bool HasOtherData
    {
        get => _hasOtherData;
        set => _hasOtherData = value;
    }

    /// <summary>Suspends or resumes this member as needed. Not thread-safe.</summary>
    internal void OnTick()
    {
        var status = _node.Status;
        // After a restart, a member is neither a learner nor a voter until it has applied its own addition again.
        var wanted =
            status.IsLearner && _keys.Fill > FillMax ? _overfull
            : HasOtherData && !status.IsVoter ? Suspension.ForOtherData
            : status.IsLearner && _keys.IsFull ? _full
            : null;
        if (wanted is not null && !HasOtherData)
            _snapshots.AskIfDue();
        if (wanted != (status.Suspension == Suspension.ForDisk ? null : status.Suspension))
            _node.TryAsk(RequestId.None, new NodeRequest.Suspend(wanted));
        if (status.Suspension != _shown)
        {
            _shown = status.Suspension;
            if (_shown is null)
                _logger.Info("this member serves again");
            else
                _logger.Fail("this member has no vote and stops serving, because " + _shown.Reason);
        }

        // A member that is not published yet may not have applied the entry that gives it its role.
        if (status.IsPublished && status.IsReadReplica != _wasReadReplica)
        {
            _wasReadReplica = status.IsReadReplica;
            OnRole?.Invoke(status.IsReadReplica);
        }
    }

    internal Reply AnswerDiffers()
    {
        HasOtherData = true;
        OnOtherData?.Invoke();
        return default;
    }
}
