using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>
/// Puts the watches of a client on a few shared streams, and keeps a slow reader from holding up the others (ADR 0043).
/// Thread-safe. One lock, <see cref="Gate"/>, guards this type, its streams and their watches; no I/O and no code of
/// the application runs under it.
/// <code>
/// begun ──► on a stream ──too much waits for the reader──► paused: cancelled at the member
///               ▲                                             │
///               └────────── the reader has read all ──────────┘
/// </code>
/// </summary>
internal sealed class SharedStreams(CallSender sender)
{
    /// <summary>
    /// Maximum streams that accept new watches; streams that require a leader are counted separately. Enough to use all
    /// members, and far below any server's stream limit.
    /// </summary>
    private const int StreamsMax = 4;

    /// <summary>
    /// Maximum streams that are closed to new watches (their token expired, or an oversized message split a stream).
    /// Beyond it, the oldest stream's watches move to other streams.
    /// </summary>
    private const int SealedMax = 2 * StreamsMax;

    /// <summary>The buffer limit of one watch: a few values of the largest size.</summary>
    private const long WatchBytesMax = 4 * 1024 * 1024;

    /// <summary>
    /// The total buffer limit of all watches; the value is a guess. Above it, each watch buffers at most
    /// <see cref="ScarceBytesMax"/> plus one response.
    /// </summary>
    private const long BytesMax = 64 * 1024 * 1024;

    private const long ScarceBytesMax = 4 * 1024;

    /// <summary>Object overhead per buffered response.</summary>
    private const int OverheadBytes = 512;

    /// <summary>
    /// The minimum time between "store replaced" warnings, because all watches detect a replacement at about the same
    /// time. The value is a guess.
    /// </summary>
    private static readonly TimeSpan _warningPeriod = TimeSpan.FromSeconds(10);

    private readonly List<SharedStream> _open = [];
    private readonly List<SharedStream> _sealed = [];
    private long _waitingBytes;
    private long? _warnedAt;
    private TaskCompletionSource _replaced = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Lock Gate { get; } = new();

    public StoreRevisions Revisions { get; } = new(sender);

    /// <summary>Completes when a watch next finds that the store was replaced.</summary>
    public Task NextReplacement => Volatile.Read(ref _replaced).Task;

    public long WaitingBytes => Volatile.Read(ref _waitingBytes);

    public void Begin(Subscription watch)
    {
        lock (Gate)
        {
            // Record a revision that the store certainly reached. The start revision may be in the future, so cap it at
            // the highest that a read returned.
            watch.Seen = Math.Min(Math.Max(watch.Request.StartRevision, 1) - 1, Revisions.HighestRead);
            if (!watch.IsEnded)
                Assign(watch);
        }
    }

    public void RequestProgress(Subscription watch)
    {
        lock (Gate)
        {
            watch.WantsProgress = true;
            watch.Stream?.RequestProgress(watch);
        }
    }

    public void OnRead(Subscription watch, int bytes)
    {
        lock (Gate)
        {
            Free(watch, Math.Min(bytes, watch.WaitingBytes));
            if (watch is { Stream: null, IsEnded: false, WaitingBytes: 0 })
                Assign(watch);
        }
    }

    /// <summary>Ends a watch whose reader has left, and frees its buffer.</summary>
    public void End(Subscription watch)
    {
        lock (Gate)
        {
            Finish(watch, failure: null);
            Free(watch, watch.WaitingBytes);
        }
    }

    // The streams call the following methods, with the lock held.

    /// <summary>Puts a watch on the stream with the fewest watches, or on a new one.</summary>
    public void Assign(Subscription watch, SharedStream? avoided = null, RefusedToken? refused = null)
    {
        var fitting = _open.FindAll(stream => stream.RequiresLeader == watch.RequiresLeader && stream != avoided);
        var chosen = fitting.MinBy(static stream => stream.Count);
        if (chosen is null || (chosen.Count > 0 && fitting.Count < StreamsMax))
        {
            chosen = new SharedStream(sender, watch.RequiresLeader, refused);
            _open.Add(chosen);
        }
        chosen.Add(watch);
    }

    /// <summary>Stops assigning new watches to a stream.</summary>
    public void Seal(SharedStream stream)
    {
        _open.Remove(stream);
        _sealed.Add(stream);
        if (_sealed.Count <= SealedMax)
            return;
        _sealed[0].Retire();
        _sealed.RemoveAt(0);
    }

    /// <summary>
    /// Stops assigning new watches to streams that use the refused token. A stream cannot change its token, but its
    /// existing watches keep running after the token expires.
    /// </summary>
    public void Seal(RefusedToken refused) => _open.FindAll(stream => stream.HasToken(refused.Token)).ForEach(Seal);

    /// <summary>Drops a stream that has no watches left.</summary>
    public void Forget(SharedStream stream)
    {
        _open.Remove(stream);
        _sealed.Remove(stream);
    }

    /// <summary>Buffers a complete response for the reader, or pauses the watch if its buffer is full.</summary>
    public void Deliver(Subscription watch, WatchResponse answer)
    {
        var isFull = watch.WaitingBytes >= (_waitingBytes < BytesMax ? WatchBytesMax : ScarceBytesMax);
        if (isFull && answer is { Created: false, Canceled: false, WatchId: not SharedStream.NoWatch })
        {
            // Resume at this response's first event, so that compacting the earlier, eventless revisions does not end
            // the watch.
            if (answer.Events is [var first, ..])
                watch.Request.StartRevision = Math.Max(watch.Request.StartRevision, first.Kv.ModRevision);
            watch.Stream?.Remove(watch);
            return;
        }

        if (answer is { Created: true, Canceled: false } && answer.Header.Revision < watch.Seen)
        {
            var seen = watch.Seen;
            _ = Task.Run(() => CheckStoreAsync(watch, seen));
        }

        if (ReplacedStore.IsCancellation(answer))
            WarnOfReplacement(answer.CancelReason);
        if (!watch.Follow(answer))
            return;
        var bytes = OverheadBytes + answer.CalculateSize();
        _waitingBytes += bytes;
        watch.Add(answer, bytes);
        if (answer.Canceled)
            Finish(watch, failure: null);
    }

    /// <summary>Ends a watch. Its reader gets the buffered responses, then the failure.</summary>
    public static void Finish(Subscription watch, Exception? failure)
    {
        watch.Stream?.Remove(watch);
        watch.End(failure);
    }

    private void WarnOfReplacement(string reason)
    {
        if (_warnedAt is { } last && sender.Options.Time.GetElapsedTime(last) < _warningPeriod)
            return;
        _warnedAt = sender.Options.Time.GetTimestamp();
        Interlocked.Exchange(ref _replaced, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
        // The logger is application code, so it must not run under the lock.
        _ = Task.Run(() => sender.Telemetry.Log.StoreReplaced(reason));
    }

    private void Free(Subscription watch, long bytes)
    {
        watch.WaitingBytes -= bytes;
        _waitingBytes -= bytes;
    }

    /// <summary>
    /// Cancels the watch if the store's revision went back. Otherwise the member would silently wait for the start
    /// revision, then send changes of another history.
    /// </summary>
    private async Task CheckStoreAsync(Subscription watch, long seen)
    {
        if (await Revisions.CurrentAsync(watch).ConfigureAwait(false) is not { } current || current.Revision >= seen)
            return;
        lock (Gate)
        {
            if (!watch.IsEnded)
                Deliver(watch, ReplacedStore.Cancellation(current, seen));
        }
    }
}

/// <summary>A token that a member has refused. Null: the client sent none.</summary>
internal sealed record RefusedToken(string? Token);
