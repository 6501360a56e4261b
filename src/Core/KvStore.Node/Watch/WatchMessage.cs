using System.Globalization;
using KvStore.Mvcc;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// A message to the Watch lane, created by the methods below. Its kind defines which properties are used.
/// </summary>
public readonly record struct WatchMessage
{
    public WatchMessageKind Kind { get; private init; }

    public WatchStreamId Stream { get; private init; }

    public IWatchStreamSink? Sink { get; private init; }

    public WatcherRequest? Request { get; private init; }

    public CommittedBatch? Batch { get; private init; }

    public IWatchHistory? History { get; private init; }

    public IDisposable? OldView { get; private init; }

    public Action<ListedWatcher[]>? OnListed { get; private init; }

    public long WatchId { get; private init; }

    public WatchCredit Returned { get; private init; }

    public Instant Now { get; private init; }

    /// <summary>
    /// Sent by the Apply lane after each commit, before the replies of that batch. So a client that has the answer to
    /// its write, and then creates a watch "from now on", does not get that write as an event. If the lane is full, the
    /// batch is dropped; the lane notices the gap and reads the events from history.
    /// </summary>
    public static WatchMessage Committed(CommittedBatch batch) =>
        new() { Kind = WatchMessageKind.Committed, Batch = batch };

    public static WatchMessage OpenStream(WatchStreamId stream, IWatchStreamSink sink) =>
        new()
        {
            Kind = WatchMessageKind.OpenStream,
            Stream = stream,
            Sink = sink,
        };

    public static WatchMessage CloseStream(WatchStreamId stream) =>
        new() { Kind = WatchMessageKind.CloseStream, Stream = stream };

    public static WatchMessage CreateWatcher(WatchStreamId stream, WatcherRequest request) =>
        new()
        {
            Kind = WatchMessageKind.CreateWatcher,
            Stream = stream,
            Request = request,
        };

    public static WatchMessage CancelWatcher(WatchStreamId stream, long watchId) =>
        new()
        {
            Kind = WatchMessageKind.CancelWatcher,
            Stream = stream,
            WatchId = watchId,
        };

    public static WatchMessage RequestProgress(WatchStreamId stream) =>
        new() { Kind = WatchMessageKind.RequestProgress, Stream = stream };

    public static WatchMessage EndRequests(WatchStreamId stream) =>
        new() { Kind = WatchMessageKind.EndRequests, Stream = stream };

    public static WatchMessage Credit(WatchStreamId stream, WatchCredit returned) =>
        new()
        {
            Kind = WatchMessageKind.Credit,
            Stream = stream,
            Returned = returned,
        };

    public static WatchMessage Tick(Instant now) => new() { Kind = WatchMessageKind.Tick, Now = now };

    /// <summary>
    /// A snapshot has replaced the store, and <paramref name="history"/> reads the new one. <paramref name="oldView"/>
    /// keeps the old store open until the lane gets this message and disposes it.
    /// </summary>
    public static WatchMessage StoreReplaced(IWatchHistory history, IDisposable? oldView = null) =>
        new()
        {
            Kind = WatchMessageKind.StoreReplaced,
            History = history,
            OldView = oldView,
        };

    /// <summary>
    /// Asks the lane to call <paramref name="onListed"/> with all watchers. The callback must not block.
    /// </summary>
    public static WatchMessage ListWatchers(Action<ListedWatcher[]> onListed) =>
        new() { Kind = WatchMessageKind.ListWatchers, OnListed = onListed };

    internal static WatchMessage CatchUp() => new() { Kind = WatchMessageKind.CatchUp };
}

public enum WatchMessageKind
{
    /// <summary>A batch was committed and published. Its events directly follow the previous ones.</summary>
    Committed,

    OpenStream,

    /// <summary>A stream has ended; its watchers are removed too.</summary>
    CloseStream,

    CreateWatcher,

    CancelWatcher,

    /// <summary>The client asks for the progress of its whole stream.</summary>
    RequestProgress,

    /// <summary>The client has closed its side of the stream. The stream ends when it has no watcher left.</summary>
    EndRequests,

    /// <summary>
    /// Returns flow-control credit that the lane has asked for: frames of the stream were sent to the client.
    /// </summary>
    Credit,

    /// <summary>A tick: sends progress notifications, finds missed commits and updates the statistics.</summary>
    Tick,

    StoreReplaced,

    /// <summary>Sent by the lane to itself: unsynced watchers can continue.</summary>
    CatchUp,

    ListWatchers,
}

/// <summary>A watcher's stream, and the first key of its range.</summary>
public readonly record struct ListedWatcher(IWatchStreamSink Sink, ReadOnlyMemory<byte> Key);

/// <summary>
/// The number of a watch stream on this member. The API layer chooses it, and never reuses it within a process.
/// </summary>
public readonly record struct WatchStreamId(long Value)
{
    public override string ToString() => Value.ToString(CultureInfo.InvariantCulture);
}

/// <summary>The fields of a client's WatchCreateRequest, unchanged. The lane normalizes and checks them.</summary>
/// <param name="Key">Empty means the smallest key.</param>
/// <param name="RangeEnd">
/// Empty: a single key. One zero byte: all keys from <paramref name="Key"/> on. Otherwise the exclusive end of the
/// range.
/// </param>
/// <param name="Start">
/// Zero: from now on. A past revision: starts with past events. A future revision: sends no earlier events.
/// </param>
/// <param name="WatchId">Zero: the stream chooses the next free id.</param>
/// <param name="Filters">The events to leave out.</param>
/// <param name="WantsPrevious">True if events must contain prev_kv.</param>
/// <param name="WantsProgress">True if the watcher gets regular progress notifications.</param>
/// <param name="MayFragment">True if a large response may be split within a revision.</param>
public sealed record WatcherRequest(
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte> RangeEnd,
    Revision Start,
    long WatchId,
    WatchFilters Filters,
    bool WantsPrevious,
    bool WantsProgress,
    bool MayFragment
)
{
    /// <summary>The error text for the client if the caller must not watch this range; otherwise null.</summary>
    public string? Refusal { get; init; }

    /// <summary>The caller's user, also while authentication is off. Null if the caller has no identity.</summary>
    public CallOwner? Owner { get; init; }
}

/// <summary>The events that a watcher does not need (WatchCreateRequest.filters).</summary>
[Flags]
public enum WatchFilters
{
    None = 0,
    NoPut = 1,
    NoDelete = 2,
}
