using System.Text;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Node.Tests;

/// <summary>
/// A real MVCC store that gets the same transactions as the model store. The Watch lane sees only the real store.
/// </summary>
internal sealed class RealStore : ITraceSink
{
    private readonly MvccStore _keys;

    public RealStore()
    {
        Rows = new CountingStore(new SimulatedStoreProvider(new Prng(1), new SimulatedStoreOptions()).Open("db"));
        _keys = MvccStore.Open(Rows, new MvccOptions(), this);
        History = new MvccWatchHistory(_keys);
    }

    public CountingStore Rows { get; }

    public IWatchHistory History { get; }

    public CommittedBatch Commit(Change[][] transactions)
    {
        foreach (var transaction in transactions)
        {
            _keys.Writer.BeginTxn();
            foreach (var change in transaction)
            {
                var key = Encoding.UTF8.GetBytes(change.Key);
                if (change.Value is null)
                    _keys.Writer.DeleteRange(key, default);
                else
                    _keys.Writer.Put(key, Encoding.UTF8.GetBytes(change.Value), LeaseId.None);
            }

            _keys.Writer.EndTxn();
        }

        return _keys.Writer.Commit();
    }

    /// <summary>Commits the compaction's revision. Old versions are removed only by later calls of Sweep.</summary>
    public void Compact(Revision at)
    {
        _keys.Writer.ScheduleCompact(at);
        _keys.Writer.Commit();
    }

    public void Sweep() => _keys.Sweep.Next(3);

    public void Emit(in TraceEvent traceEvent) { }
}
