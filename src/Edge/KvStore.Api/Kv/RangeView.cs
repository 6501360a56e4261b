using KvStore.Mvcc;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// The store view from which a <see cref="LargeRange"/> is read, however slow its client is. An old view pins old index
/// nodes and delays the removal of compacted data (the sweep), so the view is renewed every second. Once a compaction
/// passes the range's revision, only the old view can continue; it is kept for a limited time. Thread-safe.
/// </summary>
internal sealed class RangeView : IDisposable
{
    private static readonly TimeSpan _renewalInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long an old view may delay the removal of compacted data. At 4 MB/s of writes, the store grows by 240 MB
    /// meanwhile.
    /// </summary>
    private static readonly TimeSpan _sweepDelayMax = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly IKvNode _node;
    private readonly NodeCalls _calls;
    private readonly RangePieces _pieces;
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private MvccView? _view;
    private long _renewed;
    private long? _compactedSince;

    /// <summary>Takes ownership of the view in which the range was measured.</summary>
    public RangeView(MvccView view, RangePieces pieces, IKvNode node, NodeCalls calls, TimeProvider time)
    {
        _view = view;
        _pieces = pieces;
        _node = node;
        _calls = calls;
        _time = time;
        _renewed = time.GetTimestamp();
        lock (_lock)
            _timer = time.CreateTimer(
                static view => ((RangeView)view!).OnTimer(),
                this,
                _renewalInterval,
                _renewalInterval
            );
    }

    /// <summary>
    /// Begins the next piece, or reads more of an incomplete one. Closes the view after the last piece. May wait for
    /// the disk.
    /// </summary>
    public EtcdError? Step(ByteWriter piece, int bytesMax)
    {
        lock (_lock)
        {
            // Renew the view here too: the timer skips renewal while the lock is held, which is usual with a fast
            // client.
            if (_time.GetElapsedTime(_renewed) >= _renewalInterval)
                Renew();
            if (_view is null)
                return EtcdErrors.Compacted;
            var error = _pieces.Step(_view, piece, bytesMax);
            _view.PauseList();
            if (error is not null || _pieces.IsFinished)
                Close();
            return error;
        }
    }

    public void Dispose()
    {
        lock (_lock)
            Close();
    }

    /// <summary>
    /// True if a call waits for the removal of compacted data, or writes are refused until that frees space.
    /// </summary>
    private bool IsSweepUrgent =>
        _calls.IsSweepAwaited || _node.Applied.Alarms.Any(static alarm => alarm.Kind == AlarmKind.NoSpace);

    private void OnTimer()
    {
        if (!_lock.TryEnter())
            return;
        try
        {
            Renew();
        }
        finally
        {
            _lock.Exit();
        }
    }

    private void Renew()
    {
        if (_view is null)
            return;
        var now = _time.GetTimestamp();
        var newest = _node.OpenView();
        if (newest.Compacted <= _pieces.Revision)
        {
            // A piece is read from the view in which it began, because a repair may replace the store.
            if (!_pieces.IsPieceComplete)
            {
                newest.Dispose();
                return;
            }

            _view.Dispose();
            _view = newest;
            _renewed = now;
            return;
        }

        newest.Dispose();
        _renewed = now;
        _compactedSince ??= now;
        var delay = _time.GetElapsedTime(_compactedSince.Value, now);
        if (delay >= _sweepDelayMax || (delay >= _renewalInterval / 2 && IsSweepUrgent))
            Close();
    }

    private void Close()
    {
        _timer.Dispose();
        _view?.Dispose();
        _view = null;
    }
}
