using KvStore.Mvcc;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>Past events for the Watch lane. They come from the multi-version store; in tests from a list.</summary>
public interface IWatchHistory
{
    /// <summary>
    /// The last published revision. It is never lower than in a Committed message that was already sent.
    /// </summary>
    Revision Current { get; }

    IWatchHistoryView Open();
}

/// <summary>
/// A consistent view of the store. While it is open, no data in it is removed. It is closed within the same batch of
/// messages.
/// </summary>
public interface IWatchHistoryView : IDisposable
{
    Revision Current { get; }

    /// <summary>
    /// Events below this revision may have been removed. At this revision itself, an event may be missing if its key
    /// was changed again within the revision, as in etcd. Zero if there was no compaction.
    /// </summary>
    Revision Compacted { get; }

    /// <summary>
    /// Appends the events of some keys in [from, to] in order, only whole revisions, until one of the limits is
    /// reached. Returns the first revision that was not read. <paramref name="from"/> must not be below
    /// <see cref="Compacted"/>, and <paramref name="to"/> not above <see cref="Current"/>.
    /// </summary>
    Revision ReadEvents(
        WantedKeys keys,
        Revision from,
        Revision to,
        int revisionsMax,
        long bytesMax,
        bool withPrevious,
        List<KeyEvent> events
    );

    /// <summary>
    /// Appends stored KeyValues, back to back. Each must be the <see cref="KeyEvent.Previous"/> of an event above
    /// <see cref="Compacted"/>, and none may be named twice.
    /// </summary>
    void CopyPairs(ReadOnlySpan<PairAddress> pairs, ByteWriter destination);
}

public sealed class MvccWatchHistory(MvccStore store) : IWatchHistory
{
    public Revision Current
    {
        get
        {
            using var view = store.OpenView();
            return view.Current;
        }
    }

    public IWatchHistoryView Open() => new View(store.OpenView());

    private sealed class View(MvccView view) : IWatchHistoryView
    {
        public Revision Current => view.Current;

        public Revision Compacted => view.Compacted;

        public Revision ReadEvents(
            WantedKeys keys,
            Revision from,
            Revision to,
            int revisionsMax,
            long bytesMax,
            bool withPrevious,
            List<KeyEvent> events
        ) => view.ReadEvents(keys, from, to, revisionsMax, bytesMax, withPrevious, events);

        public void CopyPairs(ReadOnlySpan<PairAddress> pairs, ByteWriter destination)
        {
            var batch = new PairBatch(view, destination);
            foreach (var pair in pairs)
                batch.Append(pair);
            batch.Finish();
        }

        public void Dispose() => view.Dispose();
    }
}

/// <summary>
/// Opens a view of the store on first use, and keeps it for one delivery of events. Deliveries of new events rarely
/// need the view.
/// </summary>
internal sealed class PassHistory(IWatchHistory history) : IDisposable
{
    private IWatchHistoryView? _view;

    public IWatchHistoryView View => _view ??= history.Open();

    public void Dispose() => _view?.Dispose();
}
