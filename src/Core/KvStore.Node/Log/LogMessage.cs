using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Node;

/// <summary>A message to the Log lane.</summary>
internal abstract record LogMessage
{
    /// <summary>One Ready: write and sync it, then send the messages that depend on the sync and report the mark.</summary>
    public sealed record Append(HardState? HardState, LogEntry[] Entries, RaftMessage[] AfterSync, PersistMark Mark) : LogMessage;

    /// <summary>Add the entries up to Last to an append, if it does not have them, and send it. Answer with AppendSent.</summary>
    public sealed record SendAppend(RaftMessage Message, LogIndex Last) : LogMessage;

    /// <summary>A snapshot has replaced the log up to an index.</summary>
    public sealed record MarkSnapshot(LogIndex Index, Term Term) : LogMessage;

    /// <summary>The store durably contains everything up to the index, so the log may start after it (N-1).</summary>
    public sealed record CutPrefix(LogIndex Index, Term Term) : LogMessage;

    /// <summary>A tick: messages that another lane refused are sent again.</summary>
    public sealed record Tick : LogMessage
    {
        public static Tick Next { get; } = new();
    }
}
