using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// A copy of what a delivery must know of a watcher. None of it changes while the watcher is synced. A range keeps
/// these side by side, because fetching each <see cref="WatcherState"/> from its own place in memory would cost more
/// than making its frame.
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
