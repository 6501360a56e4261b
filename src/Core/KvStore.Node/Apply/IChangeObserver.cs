using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Sees what each entry writes to the store. The start and then the Apply lane call it, in the order of the log. It
/// must not block or throw.
/// </summary>
public interface IChangeObserver
{
    /// <summary>
    /// The time in microseconds since 1970. A leader with an observer dates each command (<see cref="CommandDates"/>).
    /// Any thread.
    /// </summary>
    long NowMicros { get; }

    /// <summary>
    /// The member goes on from this store: at the start, when the lanes begin, and after a snapshot has replaced its
    /// store.
    /// </summary>
    void OnStore(IOrderedStore store, LogIndex applied, Revision current);

    /// <summary>
    /// The rows are those that the entry has added to the batch, and the revision is the store's after it.
    /// </summary>
    void OnApplied(in LogEntry entry, StoreBatch.Reader rows, Revision revision);

    /// <summary>
    /// The batch is about to be written. The observer may add records of its own to the table <c>m</c>.
    /// </summary>
    void BeforeCommit(StoreBatch batch, LogIndex applied);
}
