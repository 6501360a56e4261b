using KvStore.Mvcc;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// The view from which a <see cref="LargeRange"/> is read, however slow its client is. An old view keeps old nodes of
/// the index and delays the sweep, so it is exchanged for a new one each second. When a compaction has passed the
/// range's revision, only the old view can read on, and it is kept for a limited time. Any thread.
/// </summary>
internal sealed class RangeView : IDisposable
{
    private static readonly TimeSpan _renewalInterval = TimeSpan.FromSeconds(1);

    /// <summary>At 4 MB of writes a second, a store grows by 240 MB while its sweep waits so long.</summary>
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

    /// <summary>Takes over the view with which the range was measured.</summary>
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

    /// <summary>Appends the next piece, and closes the view after the last one. May wait for the disk.</summary>
    public EtcdError? Next(ByteWriter piece, int bytesMax)
    {
        lock (_lock)
        {
            // The timer does not wait for the lock, which a quick client holds most of the time.
            if (_time.GetElapsedTime(_renewed) >= _renewalInterval)
                Renew();
            if (_view is null)
                return EtcdErrors.Compacted;
            var error = _pieces.Next(_view, piece, bytesMax);
            _view.PauseList();
            if (error is not null || _pieces.BytesLeft == 0)
                Close();
            return error;
        }
    }

    public void Dispose()
    {
        lock (_lock)
            Close();
    }

    /// <summary>A call waits for the sweep, or writes are refused until it has freed space.</summary>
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
        _renewed = _time.GetTimestamp();
        var newest = _node.OpenView();
        if (newest.Compacted <= _pieces.Revision)
        {
            _view.Dispose();
            _view = newest;
            return;
        }

        newest.Dispose();
        _compactedSince ??= _renewed;
        var delay = _time.GetElapsedTime(_compactedSince.Value, _renewed);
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
