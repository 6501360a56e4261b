using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>Decides which proposals are passed to raft, wait for a leader, or are refused with etcd's errors. Owned by the Consensus lane.</summary>
internal sealed class Admission(NodeOptions options, RaftCore raft, PeerTable peers, ConsensusLane lane)
{
    private readonly NodeOptions _options = options;
    private readonly RaftCore _raft = raft;
    private readonly HeldProposals _held = new(options.HeldProposalsMax, options.HeldBytesMax);

    public int Held => _held.Count;

    public long Accepted { get; private set; }

    public long Failed { get; private set; }

    /// <summary>The error for all new calls. Set once, when the member stops or was removed.</summary>
    public EtcdError? Closed { get; private set; }

    /// <summary>
    /// True if the leader was removed and only waits until the other members know this (RAFT-16). It accepts no proposals, so they
    /// wait here for the next leader.
    /// </summary>
    public bool IsLeaderGoing { get; set; }

    public void Propose(RequestId request, ReadOnlyMemory<byte> command, Instant now)
    {
        var refusal = Refusal(command.Length);
        if (refusal is not null)
            Fail(request, refusal);
        else if (_held.Count > 0 || IsLeaderGoing)
            Hold(new HeldProposal(request, command, now));
        else
            Offer(new HeldProposal(request, command, now));
    }

    /// <summary>
    /// True if, as far as this member knows, all members can apply a command from another member. A newer member may use commands
    /// that this one does not know.
    /// </summary>
    public bool MayBeLogged(ReadOnlySpan<byte> command) =>
        CommandFields.TryRead(command, out var fields) && fields.IsKnown && peers.CanTake(command.Length);

    /// <summary>Keeps a follower's proposal while there is no leader or leadership is being transferred. Its caller waits at the follower.</summary>
    public void HoldForPeer(ReadOnlyMemory<byte> command, Instant now) => Hold(new HeldProposal(RequestId.None, command, now));

    /// <summary>Call this when a leader may have appeared. Proposes the waiting commands in order.</summary>
    public void Release()
    {
        while (!IsLeaderGoing && _held.TryPeek(out var proposal))
        {
            var result = _raft.Propose(proposal.Command);
            if (result is ProposeResult.NoLeader or ProposeResult.Transferring or ProposeResult.Overloaded)
                return;
            _held.Take();
            Accepted++;
        }
    }

    /// <summary>Refuses proposals that have waited too long for a leader. As in etcd, the error is the same as after the caller's own deadline.</summary>
    public void Expire(Instant now)
    {
        var before = now - _options.RequestTimeout;
        while (_held.TryPeek(out var proposal) && proposal.Since < before)
            Fail(_held.Take().Request, EtcdErrors.CallerDeadlineExceeded);
    }

    /// <summary>Refuses all new calls. Proposals that wait for a leader keep waiting, because the next leader may appear soon.</summary>
    public void Close(EtcdError reason) => Closed ??= reason;

    public void FailHeld(EtcdError error)
    {
        while (_held.Count > 0)
            Fail(_held.Take().Request, error);
    }

    private EtcdError? Refusal(int bytes)
    {
        if (Closed is not null)
            return Closed;
        if (bytes > _options.CommandBytesMax || !peers.CanTake(bytes))
            return EtcdErrors.RequestTooLarge;
        return _raft.CommitIndex > _raft.AppliedIndex + _options.CommitApplyGapMax ? EtcdErrors.TooManyRequests : null;
    }

    private void Offer(in HeldProposal proposal)
    {
        switch (_raft.Propose(proposal.Command))
        {
            case ProposeResult.Accepted or ProposeResult.Forwarded:
                Accepted++;
                break;
            case ProposeResult.Overloaded:
                Fail(proposal.Request, EtcdErrors.TooManyRequests);
                break;
            default:
                Hold(proposal);
                break;
        }
    }

    private void Hold(in HeldProposal proposal)
    {
        if (!_held.TryHold(proposal))
            Fail(proposal.Request, EtcdErrors.TooManyRequests);
    }

    private void Fail(RequestId request, EtcdError error)
    {
        Failed++;
        if (!request.IsNone)
            lane.Refused(request, error);
    }
}

/// <summary>A command that could not be proposed yet. Without a request id, it came from a peer, where its caller waits.</summary>
internal readonly record struct HeldProposal(RequestId Request, ReadOnlyMemory<byte> Command, Instant Since);

/// <summary>Proposals that wait for a leader, in the order of their arrival. In etcd, too, callers wait until the request timeout.</summary>
internal sealed class HeldProposals(int countMax, long bytesMax)
{
    private readonly Queue<HeldProposal> _held = new();
    private long _bytes;

    public int Count => _held.Count;

    public bool TryHold(in HeldProposal proposal)
    {
        // One proposal is always accepted, whatever its size. Otherwise a large one would fail whenever there is no leader.
        if (_held.Count >= countMax || (_held.Count > 0 && _bytes + proposal.Command.Length > bytesMax))
            return false;
        _held.Enqueue(proposal);
        _bytes += proposal.Command.Length;
        return true;
    }

    public bool TryPeek(out HeldProposal proposal) => _held.TryPeek(out proposal);

    public HeldProposal Take()
    {
        var proposal = _held.Dequeue();
        _bytes -= proposal.Command.Length;
        return proposal;
    }
}
