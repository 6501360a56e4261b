using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>Decides which member stands for election if several lose their leader at the same time.</summary>
/// <remarks>
/// A pre-vote does not bind the member that grants it. So two members could grant each other a pre-vote, both stand for
/// election, and split the vote. To avoid this, the member with the shorter log or the lower id yields. A member that
/// still has a leader does not answer a pre-vote or vote request but remembers it. If it then loses the leader too, it
/// answers the request instead of sending its own, as if the network had delayed it.
/// </remarks>
internal sealed class Precedence
{
    /// <summary>
    /// How many times a member lets another candidate go first after losing its leader. The second time is for the case
    /// that the first winner's disk hangs. Without a limit, a member that can send but not receive could block all
    /// elections.
    /// </summary>
    private const int YieldsMax = 2;

    private RaftMessage? _request;
    private int _yields;

    /// <summary>Call this when a leader is known. This member may then yield again in the next election.</summary>
    public void Reset() => _yields = 0;

    /// <summary>
    /// Drops the remembered request. Call this when the leader sends a message or the role changes.
    /// </summary>
    public void Forget() => _request = null;

    /// <summary>
    /// Keeps the best request to answer later. A vote request outranks pre-vote requests, because its sender has won
    /// the pre-vote and does not ask again.
    /// </summary>
    public void Remember(in RaftMessage request)
    {
        if (_request is not { } other || Outranks(request, other))
            _request = request;
    }

    /// <summary>
    /// Call this after losing the leader. True if this member should answer the remembered request instead of
    /// campaigning.
    /// </summary>
    public bool TryYield(RaftLog log, out RaftMessage request)
    {
        request = _request.GetValueOrDefault();
        return _request is not null && log.IsUpToDate(request.Index, request.LogTerm) && TryCountYield();
    }

    /// <summary>
    /// True if this pre-candidate should yield to another pre-candidate, whose pre-vote request it has received.
    /// </summary>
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
