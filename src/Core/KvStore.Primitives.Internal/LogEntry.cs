namespace KvStore.Primitives;

/// <summary>One entry of the raft log. Its data never changes.</summary>
public readonly record struct LogEntry(Term Term, LogIndex Index, LogEntryKind Kind, ReadOnlyMemory<byte> Data)
{
    /// <summary>
    /// The bytes that an entry counts against limits in addition to its data: term, index, kind and framing.
    /// </summary>
    public const int OverheadBytes = 32;

    public long CostBytes => Data.Length + OverheadBytes;
}

/// <summary>
/// The state that a member must have on disk before it answers: its term, its vote in that term, and the commit index
/// that it knows (raft paper, figure 2).
/// </summary>
public readonly record struct HardState(Term Term, MemberId Vote, LogIndex Commit);

/// <summary>The kind of data in a log entry. The numbers are on disk and on the wire.</summary>
public enum LogEntryKind : byte
{
    /// <summary>
    /// No data. A new leader writes this entry to commit in its own term (raft paper §5.4.2, thesis §6.4).
    /// </summary>
    Empty = 0,

    /// <summary>A command for the state machine (kvstore.command.Command).</summary>
    Command = 1,

    /// <summary>A membership change; both raft and the state machine apply it.</summary>
    Membership = 2,
}
