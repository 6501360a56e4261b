using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Applies entries before the lanes run. The observer of changes sees them as it sees those of the Apply lane.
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

    /// <summary>For its state only.</summary>
    public Applier Applier { get; }

    public Reply Apply(in LogEntry entry)
    {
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
}
