using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// The store from which readers open their views. The Apply lane replaces it when a snapshot is installed; any thread
/// may read it.
/// </summary>
/// <remarks>
/// N-7: the auth state changes together with the keys that it protects, but readers get the two one after the other. So
///   a new auth state is announced before its view can be opened, and published afterwards. A reader takes the
///   published auth state, opens its view, and then checks that no newer auth state was announced. If so, the auth
///   state that it used matches its view. The same holds for the limits.
/// </remarks>
internal sealed class PublishedStore(OpenStore store)
{
    private volatile OpenStore _current = store;

    private volatile AppliedStatus _applied = new([], 0, 0);

    private volatile AuthTable _announced = AuthTable.Empty;

    private volatile AuthTable _auth = AuthTable.Empty;

    private volatile LimitTable _announcedLimits = LimitTable.Empty;

    private volatile LimitTable _limits = LimitTable.Empty;

    private ApplyCounts _countsOfReplacedStores;

    public AppliedStatus Applied => _applied;

    public AuthTable Auth => _auth;

    /// <summary>The auth state of the newest view, or a later one.</summary>
    public AuthTable AnnouncedAuth => _announced;

    public LimitTable Limits => _limits;

    public OpenStore Current => _current;

    public bool IsCurrent(AuthTable table)
    {
        var announced = _announced;
        return ReferenceEquals(announced, table) || (!announced.IsEnabled && !table.IsEnabled);
    }

    public bool IsCurrent(LimitTable table) => ReferenceEquals(_announcedLimits, table);

    /// <summary>Apply lane, once a tick: publishes the rate of writes that the store asks for.</summary>
    public void PublishRate()
    {
        var rate = _current.Store.BytesPerSecondMax;
        if (rate != _applied.BytesPerSecondMax)
            _applied = _applied with { BytesPerSecondMax = rate };
    }

    /// <summary>
    /// Apply lane: announces the new auth state and limits. Call this before readers can open a view of the applier's
    /// new state.
    /// </summary>
    public void Announce(Applier applier)
    {
        _announced = applier.Auth;
        _announcedLimits = applier.Limits;
    }

    /// <summary>
    /// Apply lane: publishes the store of a snapshot. The operation counters carry over, because a metric that falls
    /// looks like a restart.
    /// </summary>
    public void Replace(OpenStore next, Applier applier)
    {
        _countsOfReplacedStores = _applied.Counts;
        Announce(applier);
        _current = next;
        Publish(applier);
    }

    /// <summary>
    /// Publishes the applied state to other threads. The Apply lane calls this at startup, after each commit, and after
    /// each step of the compaction sweep.
    /// </summary>
    public void Publish(Applier applier)
    {
        var writer = _current.Mvcc.Writer;
        _applied = new AppliedStatus(applier.Alarms.Alarms, writer.RetainedBytes, applier.Leases.Count)
        {
            AlarmTable = applier.Alarms,
            Settings = applier.Settings,
            Counts = _countsOfReplacedStores.Plus(applier.Counts),
            BytesPerSecondMax = _applied.BytesPerSecondMax,
            Index = writer.Memory,
            LeaseBytes = applier.Leases.MemoryBytes,
            LargestLeaseBytes = applier.Leases.LargestKeyBytes,
            Marks = applier.Marks,
            Digest = applier.Digest,
        };
        Announce(applier);
        _auth = applier.Auth;
        _limits = applier.Limits;
    }
}

internal sealed record OpenStore(string Path, IOrderedStore Store, MvccStore Mvcc) : IScrubbedStore
{
    public long FileBytes => Store.Sizes.TotalBytes;

    public byte[]? Scrub(byte[] position, long bytesMax) => Store.Scrub(position, bytesMax);
}
