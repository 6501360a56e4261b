using KvStore.Primitives;

namespace KvStore.Api;

/// <summary>
/// Queues audit lines, and writes them in order on its own thread. Adding a line is thread-safe and never waits for the
/// file. A failed write is retried. If the queue is full, lines are dropped and a "gap" line records that.
/// </summary>
public sealed class AuditQueue : IDisposable
{
    private const int BatchBytes = 64 * 1024;

    /// <summary>The writer sleeps this long after a write, to batch lines. Otherwise each call would wake it.</summary>
    private static readonly TimeSpan _batchDelay = TimeSpan.FromMilliseconds(5);

    /// <summary>More frequent syncs would slow down a write-ahead log on the same disk.</summary>
    private static readonly TimeSpan _syncInterval = TimeSpan.FromSeconds(1);

    private readonly AuditOptions _options;
    private readonly IAuditFile _file;
    private readonly Thread _thread;
    private readonly object _lock = new();
    private readonly Queue<byte[]> _lines = new();
    private AuditCounts _counts;
    private (DateTimeOffset Since, long Dropped, long Refused)? _gap;
    private long? _busySince;
    private bool _fails;
    private bool _isStopping;

    // Only the writing thread uses these.
    private readonly ByteWriter _batch = new(BatchBytes);
    private int _batchLines;
    private long? _unsyncedSince;

    public AuditQueue(AuditOptions options, IAuditFile file)
    {
        _options = options;
        _file = file;
        Add(Event("start").End());
        _thread = new Thread(Run) { Name = "audit", IsBackground = true };
        _thread.Start();
    }

    public AuditCounts Counts
    {
        get
        {
            lock (_lock)
                return _counts with { IsBehind = IsBehind };
        }
    }

    /// <summary>True while <see cref="TryAdmit"/> refuses all calls but logins.</summary>
    internal bool RefusesCalls => _options.RefusesCalls && Counts.IsBehind;

    private bool IsBehind =>
        _fails
        || _counts.QueuedBytes >= _options.BehindBytes
        || (_busySince is { } since && _options.Time.GetElapsedTime(since) > _options.StallTime);

    /// <summary>
    /// Writes and syncs the waiting lines. If the file fails or hangs, they remain in
    /// <see cref="AuditCounts.QueuedBytes"/>.
    /// </summary>
    public void Dispose()
    {
        lock (_lock)
        {
            if (_isStopping)
                return;
            EndGap();
            Enqueue(Event("stop").End());
            _isStopping = true;
        }

        _thread.Join(_options.StopTime);
    }

    /// <summary>
    /// False if an audited call must be refused. The next "gap" line, which reports what the trail lacks, counts it.
    /// </summary>
    /// <param name="isLogin">
    /// Logins are admitted for longer, because a client needs a token to renew its leases.
    /// </param>
    internal bool TryAdmit(bool isLogin = false)
    {
        if (!_options.RefusesCalls)
            return true;
        lock (_lock)
        {
            if (!IsBehind || (isLogin && _counts.QueuedBytes < _options.LoginBytes))
                return true;
            BeginGap();
            _counts = _counts with { Refused = _counts.Refused + 1 };
            return false;
        }
    }

    internal void Add(byte[] line)
    {
        lock (_lock)
        {
            // Drop a line that does not fit only if writing the file also lags, because the line of a huge transaction
            // may by itself exceed the queue's limit.
            if (
                _counts.QueuedBytes + line.Length > _options.QueueBytesMax
                && _counts.QueuedBytes >= _options.BehindBytes
            )
            {
                BeginGap();
                _counts = _counts with { Dropped = _counts.Dropped + 1 };
                return;
            }

            EndGap();
            Enqueue(line);
        }
    }

    private void BeginGap() => _gap ??= (_options.Time.GetUtcNow(), _counts.Dropped, _counts.Refused);

    private void EndGap()
    {
        if (_gap is not { } before)
            return;
        _gap = null;
        Enqueue(
            Event("gap")
                .Time("since", before.Since)
                .Number("dropped", _counts.Dropped - before.Dropped)
                .Number("refused", _counts.Refused - before.Refused)
                .End()
        );
    }

    private AuditLine Event(string name) => AuditLine.Begin(_options).Text("event", name);

    private void Enqueue(byte[] line)
    {
        _lines.Enqueue(line);
        _counts = _counts with { QueuedBytes = _counts.QueuedBytes + line.Length };
        if (_lines.Count == 1)
            Monitor.Pulse(_lock);
    }

    private void Run()
    {
        while (true)
        {
            var (isStopping, hasMore) = TakeBatch();
            var isLast = isStopping && !hasMore;
            var isWritten = TryWrite(mustSync: isLast);
            lock (_lock)
            {
                _fails = !isWritten;
                _busySince = null;
            }
            if (isLast || (isStopping && !isWritten))
                return;
            if (!isWritten)
                Thread.Sleep(_options.RetryInterval);
            else if (!hasMore)
                Thread.Sleep(_batchDelay);
        }
    }

    /// <summary>
    /// Waits for work, and fills the batch. After a failed write, the batch still has the lines of that write.
    /// </summary>
    private (bool IsStopping, bool HasMore) TakeBatch()
    {
        lock (_lock)
        {
            if (_counts.QueuedBytes == 0)
                EndGap();
            if (_counts.QueuedBytes == 0)
                Monitor.Wait(_lock, _unsyncedSince is null ? Timeout.InfiniteTimeSpan : _syncInterval);
            for (; _batch.WrittenCount < BatchBytes && _lines.TryDequeue(out var line); _batchLines++)
                _batch.Write(line);
            _busySince = _options.Time.GetTimestamp();
            return (_isStopping, _lines.Count > 0);
        }
    }

    private bool TryWrite(bool mustSync)
    {
        try
        {
            if (_batchLines > 0)
                AppendBatch();
            if (_unsyncedSince is { } since && (mustSync || _options.Time.GetElapsedTime(since) >= _syncInterval))
            {
                _file.Sync();
                _unsyncedSince = null;
            }

            return true;
        }
        catch (IOException)
        {
            // The IAuditFile logs the cause.
            return false;
        }
    }

    private void AppendBatch()
    {
        _file.Append(_batch.WrittenSpan);
        _unsyncedSince ??= _options.Time.GetTimestamp();
        lock (_lock)
            _counts = _counts with
            {
                Written = _counts.Written + _batchLines,
                QueuedBytes = _counts.QueuedBytes - _batch.WrittenCount,
            };
        _batch.Clear(keptBytesMax: 4 * BatchBytes);
        _batchLines = 0;
    }
}

/// <summary>The figures of the audit trail since the start. All are zero while it is off.</summary>
/// <param name="Written">Lines in the file.</param>
/// <param name="Dropped">Lines that did not fit into the queue.</param>
/// <param name="Refused">Calls that were refused because the file was behind.</param>
/// <param name="QueuedBytes">The size of the lines that are not written yet.</param>
/// <param name="IsBehind">True while the file fails, hangs or is too slow.</param>
public readonly record struct AuditCounts(long Written, long Dropped, long Refused, long QueuedBytes, bool IsBehind)
{
    public void WriteTo(PrometheusText text) =>
        text.Only(MetricTable.AuditLinesWrittenTotal, Written)
            .Only(MetricTable.AuditLinesDroppedTotal, Dropped)
            .Only(MetricTable.AuditCallsRefusedTotal, Refused)
            .Only(MetricTable.AuditQueuedBytes, QueuedBytes)
            .Only(MetricTable.AuditBehind, IsBehind ? 1 : 0);
}
