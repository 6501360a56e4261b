using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Before a membership change, asks all members to answer at once, because an older message does not prove that a
/// member is still alive. A roll call ends when every voter has answered, or after an election timeout (3 s at most).
/// Owned by the Consensus lane.
/// </summary>
internal sealed class RollCalls(NodeOptions options, RaftCore raft, MemberId self, IReplies<Reply> replies)
{
    /// <summary>
    /// Caps a roll call if the election timeout is long: a follower that asked for it waits only five seconds.
    /// </summary>
    private static readonly TimeSpan _timeoutMax = TimeSpan.FromSeconds(3);

    private readonly Queue<Open> _open = new();
    private readonly TimeSpan _timeout = options.ElectionTimeout < _timeoutMax ? options.ElectionTimeout : _timeoutMax;

    public bool AreOpen => _open.Count > 0;

    public void Begin(RequestId request, RollCall call, Instant now)
    {
        if (raft.CallRoll() is not { } round)
            replies.Complete(request, Reply.Refused(request, EtcdErrors.NotLeader));
        else if (_open.Count >= options.MembershipChangesMax)
            replies.Complete(request, Reply.Refused(request, Overload.Membership.Error));
        else
            _open.Enqueue(new Open(request, call, raft.Term, round, now + _timeout));
    }

    /// <summary>
    /// Answers the finished roll calls, oldest first. A later call needs later answers, so it cannot finish before an
    /// earlier one.
    /// </summary>
    public void Complete(Instant now)
    {
        while (_open.TryPeek(out var first) && TryComplete(first, now))
            _open.Dequeue();
    }

    private bool TryComplete(in Open open, Instant now)
    {
        if (raft.Role != RaftRole.Leader || raft.Term != open.Term)
        {
            replies.Complete(open.Request, Reply.Refused(open.Request, EtcdErrors.NotLeader));
            return true;
        }

        var answering = new HashSet<MemberId> { self };
        var isVoterMissing = false;
        foreach (var member in raft.Membership.All())
        {
            if (raft.HasAnswered(member, open.Round))
                answering.Add(member);
            else
                isVoterMissing |= member != self && raft.Membership.IsVoter(member);
        }

        if (isVoterMissing && now < open.Until)
            return false;
        open.Call.Answering = answering;
        replies.Complete(open.Request, Reply.Done(open.Request));
        return true;
    }

    private readonly record struct Open(RequestId Request, RollCall Call, Term Term, ulong Round, Instant Until);
}

/// <summary>
/// The members that answer the leader at this moment. The Consensus lane sets them before it answers the request.
/// </summary>
public sealed class RollCall
{
    /// <summary>The members that answered, including the leader. Valid once the request has succeeded.</summary>
    public IReadOnlySet<MemberId> Answering { get; set; } = new HashSet<MemberId>();
}
