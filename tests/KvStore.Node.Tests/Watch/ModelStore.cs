using KvStore.Mvcc;
using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// A model of the store: a list of all changes, and the set of changes that compactions removed. Tests compare a
/// watcher's events with the full list. The Watch lane sees only the changes that remain.
/// </summary>
internal sealed class ModelStore : IWatchHistory
{
    private readonly Dictionary<string, ModelItem> _live = [];
    private readonly HashSet<ItemRevision> _removed = [];

    public List<ModelItem> Items { get; } = [];

    public Revision Current { get; private set; } = new(1);

    public Revision Compacted { get; private set; }

    public int OpenViews { get; private set; }

    public int RevisionsRead { get; private set; }

    public CommittedBatch Commit(params ReadOnlySpan<Change[]> transactions)
    {
        var before = Current;
        var first = Items.Count;
        foreach (var transaction in transactions)
            Apply(transaction);
        var events = Items.Skip(first).Select(item => item.ToEvent(withPrevious: true)).ToArray();
        return new CommittedBatch(before, Current, events);
    }

    public void Compact(Revision at)
    {
        Compacted = at;
        foreach (var versions in Items.Where(item => item.Revision.Main <= at).GroupBy(item => item.Key))
        {
            var kept = versions.Last();
            foreach (var item in versions)
            {
                if (item.Revision.Main < at && (!ReferenceEquals(item, kept) || item.IsDelete))
                    _removed.Add(item.Revision);
            }
        }
    }

    public IWatchHistoryView Open()
    {
        OpenViews++;
        return new View(this);
    }

    private void Apply(Change[] transaction)
    {
        var main = Current.Next;
        var sub = 0;
        foreach (var change in transaction)
        {
            _live.TryGetValue(change.Key, out var replaced);
            if (change.Value is null && replaced is null)
                continue;
            var before = Items.LastOrDefault(item => item.Key == change.Key && item.Revision.Main < main)
                is { IsDelete: false } live
                ? live
                : null;
            var item = new ModelItem(new ItemRevision(main, sub++), change.Key, change.Value, replaced, before);
            Items.Add(item);
            if (change.Value is null)
                _live.Remove(change.Key);
            else
                _live[change.Key] = item;
        }

        if (sub > 0)
            Current = main;
    }

    private sealed class View(ModelStore store) : IWatchHistoryView
    {
        public Revision Current => store.Current;

        public Revision Compacted => store.Compacted;

        public Revision ReadEvents(
            WantedKeys keys,
            Revision from,
            Revision to,
            int revisionsMax,
            long bytesMax,
            bool withPrevious,
            List<KeyEvent> events
        )
        {
            (from >= store.Compacted && from <= to && to <= store.Current).Should().BeTrue();
            var next = from;
            long bytes = 0;
            for (var read = 0; next <= to && read < revisionsMax && bytes < bytesMax; read++)
            {
                foreach (var item in store.Items.Where(item => item.Revision.Main == next))
                {
                    store._removed.Should().NotContain(item.Revision);
                    var change = item.ToEvent(
                        withPrevious && item.Previous is { } previous && !store._removed.Contains(previous.Revision)
                    );
                    if (keys.Contains(change.Key.Span))
                        events.Add(change);
                    bytes += change.KeyValue.Length;
                }

                store.RevisionsRead++;
                next = next.Next;
            }

            return next;
        }

        public void CopyPairs(ReadOnlySpan<PairAddress> pairs, ByteWriter destination)
        {
            foreach (var pair in pairs)
            {
                Assert.DoesNotContain(pair.Revision, store._removed);
                destination.Write(store.Items.Single(item => item.Address == pair).KeyValue);
            }
        }

        public void Dispose() => store.OpenViews--;
    }
}
