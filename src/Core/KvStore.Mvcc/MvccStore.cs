using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>The key space in an ordered store: its index in memory, its writer and its published views.</summary>
/// <remarks>
/// Only the Apply thread may use <see cref="Writer"/> and <see cref="Sweep"/>. Any thread may use
/// <see cref="OpenView"/> and the view. A snapshot replaces the store with a new instance; the old ordered store is
/// closed when its last view is closed.
/// </remarks>
public sealed class MvccStore
{
    private readonly StoreState _state;
    private readonly FrequentPairs _frequent;
    private readonly IOrderedStore _store;

    private MvccStore(IOrderedStore store, StoreState state, MvccOptions options, ITraceSink trace)
    {
        _store = store;
        _state = state;
        _frequent = new FrequentPairs(options.FrequentPairsMax);
        (ConsistentIndex, ConsistentTerm) = MetaRecords.ReadConsistent(store);
        Writer = new MvccWriter(state, options);
        Sweep = new CompactionSweep(state, Writer, trace);
    }

    /// <summary>The index of the last applied entry when the store was opened; zero in an empty store.</summary>
    public LogIndex ConsistentIndex { get; }

    /// <summary>The term of the last applied entry when the store was opened.</summary>
    public Term ConsistentTerm { get; }

    /// <summary>The store's only writer. Apply thread only.</summary>
    public MvccWriter Writer { get; }

    /// <summary>Removes compacted versions. Apply thread only.</summary>
    public CompactionSweep Sweep { get; }

    internal StoreState State => _state;

    /// <summary>
    /// True if any view is open. Only the store's owner may ask: the Apply thread, or the thread that took the store
    /// over after it was replaced. When no view is open and no new one can be opened, the ordered store may be closed.
    /// </summary>
    public bool HasOpenViews
    {
        get
        {
            _state.Versions.Reclaim();
            return _state.Versions.HeldCount > 1 || _state.Versions.Published.HasReaders;
        }
    }

    /// <summary>
    /// Reads the metadata of a store and builds the index. The caller still has to close the ordered store.
    /// </summary>
    public static MvccStore Open(IOrderedStore store, MvccOptions options, ITraceSink trace) =>
        Open(store, new LoadedIndex(store), options, trace);

    /// <summary>Continues with an index that was built from another opening of the same, unchanged store.</summary>
    public static MvccStore Open(IOrderedStore store, LoadedIndex index, MvccOptions options, ITraceSink trace) =>
        new(store, new StoreState(store, index.Slabs, index.State), options, trace);

    /// <summary>Opens a view of the latest published state. Any thread.</summary>
    public MvccView OpenView() => new(_state.Slabs, _store, _frequent, _state.Versions.Hold());
}

public sealed record MvccOptions
{
    /// <summary>
    /// The size of one block of encoded events. A block stays in memory as long as any watcher uses one of its events.
    /// So larger blocks keep more memory alive, and smaller ones need more allocations. 64 KiB is below the garbage
    /// collector's threshold for large objects.
    /// </summary>
    public int EventBlockBytes { get; init; } = 64 * 1024;

    /// <summary>
    /// The size of the cache for often-read pairs. Each pair has at most 1 KiB, so the cache takes up to 18 MiB.
    /// </summary>
    public int FrequentPairsMax { get; init; } = 16_384;

    /// <summary>
    /// The maximum number of bytes that one command may add to the batch. A batch is one array, which is limited to 2
    /// GiB, and it also contains some MiB of earlier commands. The value decides whether a command succeeds, so it must
    /// be the same on all members.
    /// </summary>
    public long ChangeBytesMax { get; init; } = int.MaxValue - (64L << 20);
}
