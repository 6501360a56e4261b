using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>
/// Checks every message before it is processed. Peers are authenticated, but they may have bugs (R9, R17).
/// </summary>
internal static class MessageRules
{
    // The largest valid term or index. They grow by one per event, so only a faulty or hostile peer reaches it. Below
    // it, no calculation overflows.
    private const ulong NumberMax = 1UL << 62;

    /// <summary>True for messages without the sender's term, which never change the receiver's term.</summary>
    public static bool CarriesNoTerm(RaftMessageKind kind) =>
        kind
            is RaftMessageKind.Propose
                or RaftMessageKind.ReadIndex
                or RaftMessageKind.ReadIndexResponse
                or RaftMessageKind.TransferLeadership;

    /// <summary>True for messages that only the leader of their term sends.</summary>
    public static bool IsFromLeader(RaftMessageKind kind) =>
        kind is RaftMessageKind.Append or RaftMessageKind.Heartbeat or RaftMessageKind.Commit;

    /// <summary>
    /// The sender's last committed entry, as reported in a vote request or a vote rejection. Zero for other messages.
    /// </summary>
    public static (LogIndex Index, Term Term) CommittedIn(in RaftMessage message) =>
        message.Kind switch
        {
            RaftMessageKind.VoteResponse or RaftMessageKind.PreVoteResponse when message.Reject => (
                message.Index,
                message.LogTerm
            ),
            RaftMessageKind.Vote or RaftMessageKind.PreVote => (message.Commit, message.CommitTerm),
            _ => default,
        };

    /// <summary>The reason why a message is invalid, or null if it is valid.</summary>
    public static string? Fault(in RaftMessage message, MemberId self)
    {
        if (message.To != self)
            return "a message for another member";
        if (message.From.IsNone || message.From == self)
            return "a message without a valid sender";
        if (message.Kind is RaftMessageKind.None or > RaftMessageKind.Commit)
            return "a message of an unknown kind";
        if (CarriesNoTerm(message.Kind) != (message.Term == Term.Zero))
            return "a message with a wrong term";
        if (HasImpossibleNumber(message))
            return "a message with an impossible number";
        return message.Kind switch
        {
            RaftMessageKind.Append => AppendFault(message),
            RaftMessageKind.Propose => ProposeFault(message),
            _ => message.Entries.IsEmpty ? null : "entries in a message of a kind without entries",
        };
    }

    private static bool HasImpossibleNumber(in RaftMessage message) =>
        message.Term.Value > NumberMax
        || message.CommitTerm.Value > NumberMax
        || message.Index.Value > NumberMax
        || message.HintIndex.Value > NumberMax
        || message.Commit.Value > NumberMax;

    private static string? AppendFault(in RaftMessage message)
    {
        if (message.LogTerm > message.Term || (message.Index == LogIndex.Zero) != (message.LogTerm == Term.Zero))
            return "an append with an invalid previous entry";
        var index = message.Index;
        var term = message.LogTerm;
        foreach (ref readonly var entry in message.Entries.Span)
        {
            if (entry.Index != index.Next || entry.Term < term || entry.Term > message.Term || entry.Term == Term.Zero)
                return "an append whose entries are not consecutive";
            index = entry.Index;
            term = entry.Term;
        }

        return null;
    }

    private static string? ProposeFault(in RaftMessage message)
    {
        foreach (ref readonly var entry in message.Entries.Span)
        {
            if (entry.Kind is not (LogEntryKind.Command or LogEntryKind.Membership))
                return "a forwarded proposal of an unknown kind";
        }

        return null;
    }
}
