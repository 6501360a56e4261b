using KvStore.Mvcc;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// A committed entry and its effect, for <see cref="NodePlatform.OnApplied"/>. Valid until that call returns.
/// </summary>
public readonly ref struct AppliedEntry
{
    public LogEntry Entry { get; init; }

    public Reply Reply { get; init; }

    public ReadOnlySpan<KeyEvent> Changes { get; init; }

    /// <summary>
    /// For a transaction that ran: whether it and each nested one succeeded, depth first. Otherwise empty.
    /// </summary>
    public ReadOnlySpan<bool> Branches { get; init; }

    /// <summary>
    /// True if this process was the leader in the entry's term. That holds on at most one member, and never in a replay
    /// after a restart.
    /// </summary>
    public bool WasLedHere { get; init; }
}

/// <summary>Reports applied entries to an observer. Owned by the Apply lane.</summary>
internal sealed class AppliedEntries(Action<AppliedEntry> observer)
{
    // The terms in which this process led. There can be several, because it may lead again before the entries of its
    // earlier term are applied.
    private readonly Queue<Term> _led = new();

    public void OnLeadership(Term term, bool leads)
    {
        if (leads)
            _led.Enqueue(term);
    }

    public Reply Apply(Applier applier, in LogEntry entry, Instant now)
    {
        var before = applier.BatchEvents.Length;
        var reply = applier.Apply(entry, now);
        while (_led.Count > 0 && _led.Peek() < entry.Term)
            _led.Dequeue();
        var changes = applier.BatchEvents[before..];
        // A transaction whose answer is too large has an error, but it ran.
        var ranTxn = applier.LastCommand == CommandKind.Txn && (reply.Error is null || !changes.IsEmpty);
        observer(
            new AppliedEntry
            {
                Entry = entry,
                Reply = reply,
                Changes = changes,
                Branches = ranTxn ? applier.LastBranches : default,
                WasLedHere = _led.Count > 0 && _led.Peek() == entry.Term,
            }
        );
        return reply;
    }
}
