using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Node;

/// <summary>
/// Transfers leadership on purpose: because clients requested it (one target at a time), or because this member is
/// stopping (C17). Owned by the Consensus lane, which reports ticks and changes of the leader.
/// </summary>
internal sealed class LeadershipTransfer(NodeOptions options, RaftCore raft, MemberId self)
{
    private readonly NodeOptions _options = options;
    private readonly RaftCore _raft = raft;
    private readonly MemberId _self = self;
    private readonly List<RequestId> _requests = [];
    private MemberId _target;
    private MemberId _successor;
    private Instant _until;

    public bool IsUnderWay => _requests.Count > 0;

    /// <summary>
    /// True if the last transfer began because this member is stopping. Any new leader then counts as success.
    /// </summary>
    public bool IsForStop => _target.IsNone;

    /// <summary>Lets a request share the outcome of the transfer under way. False if that has another target.</summary>
    public bool TryJoin(RequestId request, MemberId target)
    {
        if (_raft.Role != RaftRole.Leader || !IsUnderWay || IsForStop || target != _target)
            return false;
        _requests.Add(request);
        return true;
    }

    /// <summary>Starts a transfer for a client. False if raft refuses the target.</summary>
    public bool TryBegin(RequestId request, MemberId target, Instant now)
    {
        if (target != _self && !_raft.TransferLeadership(target))
            return false;
        Begin(request, target, now + _options.TransferTimeout);
        return true;
    }

    /// <summary>
    /// Starts a transfer to the best successor because this member is stopping. False if this member does not lead, or
    /// no other voter is able to.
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
    /// Ends a stopping leader's wait if the connection to its successor is lost, as happens when all members stop
    /// together.
    /// </summary>
    public void OnUnreachable(MemberId member, Instant now)
    {
        if (IsUnderWay && IsForStop && member == _successor)
            _until = now;
    }

    /// <summary>
    /// Returns the requests to complete, and whether the transfer succeeded. Null while it is in progress.
    /// </summary>
    public (RequestId[] Requests, bool Done)? Outcome(Instant now)
    {
        if (!IsUnderWay)
            return null;
        var leader = _raft.Leader;
        var isThere = _target.IsNone ? !leader.IsNone && leader != _self : leader == _target;
        if (!isThere && now < _until)
            return null;
        return (TakeRequests(), isThere);
    }

    /// <summary>
    /// Stops waiting for the transfer, and returns its requests. Raft may still complete the transfer.
    /// </summary>
    public RequestId[] TakeRequests()
    {
        var requests = _requests.ToArray();
        _requests.Clear();
        return requests;
    }

    private void Begin(RequestId request, MemberId target, Instant until)
    {
        _requests.Add(request);
        _target = target;
        _until = until;
    }
}
