using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Node;

/// <summary>
/// Transfers leadership on purpose: because a client requested it (one at a time), or because this member is stopping
/// (C17). Owned by the Consensus lane, which reports ticks and changes of the leader.
/// </summary>
internal sealed class LeadershipTransfer(NodeOptions options, RaftCore raft, MemberId self)
{
    private readonly NodeOptions _options = options;
    private readonly RaftCore _raft = raft;
    private readonly MemberId _self = self;
    private RequestId _request;
    private MemberId _target;
    private MemberId _successor;
    private Instant _until;

    public bool IsUnderWay => !_request.IsNone;

    /// <summary>
    /// True if the last transfer was started because the member is stopping. It accepts any new leader.
    /// </summary>
    public bool IsForStop => _target.IsNone;

    /// <summary>Starts a transfer for a client. False if raft refuses the target.</summary>
    public bool TryBegin(RequestId request, MemberId target, Instant now)
    {
        if (target != _self && !_raft.TransferLeadership(target))
            return false;
        Begin(request, target, now + _options.TransferTimeout);
        return true;
    }

    /// <summary>
    /// Starts a transfer because this member is stopping, to the best successor. False if this member is not the
    /// leader, or no other voter works.
    /// </summary>
    public bool TryBeginStop(RequestId request, Instant now)
    {
        if (_raft.Successor is not { IsNone: false } target || !_raft.TransferLeadership(target))
            return false;
        Begin(request, MemberId.None, now + _options.TransferOnStopTimeout);
        _successor = target;
        return true;
    }

    /// <summary>
    /// The connection to a member was lost. If all members stop at the same time, the chosen successor stops too, so do
    /// not wait for it.
    /// </summary>
    public void OnUnreachable(MemberId member, Instant now)
    {
        if (IsUnderWay && IsForStop && member == _successor)
            _until = now;
    }

    /// <summary>
    /// Returns the request to complete, and whether the transfer succeeded. Null while it is in progress.
    /// </summary>
    public (RequestId Request, bool Done)? Outcome(Instant now)
    {
        if (!IsUnderWay)
            return null;
        var leader = _raft.Leader;
        var isThere = _target.IsNone ? !leader.IsNone && leader != _self : leader == _target;
        if (!isThere && now < _until)
            return null;
        var request = _request;
        _request = RequestId.None;
        return (request, isThere);
    }

    /// <summary>Returns the waiting request, or none. Raft may still complete the transfer.</summary>
    public RequestId Abandon()
    {
        var request = _request;
        _request = RequestId.None;
        return request;
    }

    private void Begin(RequestId request, MemberId target, Instant until)
    {
        _request = request;
        _target = target;
        _until = until;
    }
}
