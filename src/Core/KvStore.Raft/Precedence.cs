using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>Decides which member stands for election if several lose their leader at the same time.</summary>
/// <remarks>
/// A pre-vote does not commit the member that grants it. So two members could grant each other a pre-vote, both stand
/// for election, and split the vote. To avoid this, the member with the shorter log or the lower id gives way. A member
/// that still has a leader does not answer a request for a pre-vote or a vote but remembers it. If it then loses the
/// leader too, it answers the request instead of sending its own, as if the network had delayed it. Members of earlier
/// releases do not do this and may split a vote.
/// </remarks>
internal sealed class Precedence
{
    /// <summary>
    /// For each lost leader. The second time is for a winner whose disk hangs. Without a limit, a member that can send
    /// requests but receives no answers could keep the other members from standing for election.
    /// </summary>
    private const int YieldsMax = 2;

    private RaftMessage? _request;
    private int _yields;

    /// <summary>A leader is known: the next time it is lost, this member may give way again.</summary>
    public void Reset() => _yields = 0;

    /// <summary>
    /// The leader sent a message, or the role changed: the remembered request needs no answer any more.
    /// </summary>
    public void Forget() => _request = null;

    /// <summary>
    /// A request for a vote goes before those for pre-votes: its sender has enough of these, and does not ask again.
    /// </summary>
    public void Remember(in RaftMessage request)
    {
        if (_request is not { } other || Outranks(request, other))
            _request = request;
    }

    /// <summary>
    /// This member has lost its leader too. True if it gives way to the member whose request it remembers.
    /// </summary>
    public bool TryYield(RaftLog log, out RaftMessage request)
    {
        request = _request.GetValueOrDefault();
        return _request is not null && log.IsUpToDate(request.Index, request.LogTerm) && TryCountYield();
    }

    /// <summary>This member has sent a pre-vote request and receives one. True if it gives way.</summary>
    public bool TryYield(RaftLog log, MemberId self, in RaftMessage request) =>
        Rank(request).CompareTo((log.LastTerm.Value, log.LastIndex.Value, self.Value)) >= 0 && TryCountYield();

    private bool TryCountYield()
    {
        if (_yields == YieldsMax)
            return false;
        _yields++;
        return true;
    }

    private static bool Outranks(in RaftMessage request, in RaftMessage other) =>
        (IsVote(request), Rank(request)).CompareTo((IsVote(other), Rank(other))) > 0;

    private static bool IsVote(in RaftMessage request) => request.Kind == RaftMessageKind.Vote;

    private static (ulong Term, ulong Index, ulong Id) Rank(in RaftMessage request) =>
        (request.LogTerm.Value, request.Index.Value, request.From.Value);
}
