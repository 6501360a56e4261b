using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// A copy of the watcher's fields that a delivery needs; none changes while the watcher is synced. A range keeps these
/// copies in one array, because a cache miss for each <see cref="WatcherState"/> would cost more than building its
/// frame.
/// </summary>
internal readonly struct Recipient(WatcherState watcher)
{
    public WatcherState Watcher { get; } = watcher;

    public WatchStream Stream { get; } = watcher.Stream;

    public long Id { get; } = watcher.Id;

    public Revision Next { get; } = watcher.Next;

    public WatchFilters Filters { get; } = watcher.Filters;

    public bool WantsPrevious { get; } = watcher.WantsPrevious;

    public bool WantsProgress { get; } = watcher.WantsProgress;

    public bool MayFragment { get; } = watcher.MayFragment;
}
