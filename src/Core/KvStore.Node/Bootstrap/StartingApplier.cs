using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Applies entries during startup, before the lanes run, and reports them to the change observer as the Apply lane
/// does.
/// </summary>
internal sealed class StartingApplier
{
    private readonly OpenStore _store;
    private readonly IChangeObserver? _changes;

    public StartingApplier(OpenStore store, Applier applier, IChangeObserver? changes)
    {
        _store = store;
        Applier = applier;
        _changes = changes;
        changes?.OnStore(store.Store, applier.State.Index, store.Mvcc.Writer.Current);
    }

    /// <summary>
    /// Only for reading its state. Entries must go through this class, so that the observer sees them.
    /// </summary>
    public Applier Applier { get; }

    /// <inheritdoc cref="StartPlatform.FirstSkipped"/>
    public LogIndex? FirstSkipped { get; init; }

    public Reply Apply(in LogEntry entry)
    {
        if (entry.Kind == LogEntryKind.Command && entry.Index >= FirstSkipped)
            return Apply(new LogEntry(entry.Term, entry.Index, LogEntryKind.Empty, default));
        var batchBytes = Applier.BatchBytes;
        var reply = Applier.Apply(entry, default);
        _changes?.OnApplied(entry, _store.Mvcc.Writer.Batch.ReadFrom(batchBytes), _store.Mvcc.Writer.Current);
        return reply;
    }

    public void Commit()
    {
        _changes?.BeforeCommit(_store.Mvcc.Writer.Batch, Applier.State.Index);
        Applier.Commit();
    }

    /// <inheritdoc cref="IChangeObserver.OnForced"/>
    public void OnForced(LogIndex committed, bool removesMembers) => _changes?.OnForced(committed, removesMembers);
}
