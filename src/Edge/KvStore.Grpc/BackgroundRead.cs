using System.Diagnostics;

namespace KvStore.Grpc;

/// <summary>
/// Runs a read that may hang, such as of a file on a dead mount, outside the thread pool. Callers wait asynchronously,
/// with a timeout. Callers that arrive during a read share the next read. While a read hangs, callers do not wait at
/// all. Thread-safe.
/// </summary>
/// <remarks>
/// A system call cannot be cancelled, and may keep hanging after the file was replaced. So a hanging thread is
/// abandoned and a new one retries, with a doubling backoff: fewer than twenty threads for a day of hanging. Abandoned
/// reads may run beside the current read.
/// </remarks>
/// <param name="read">Gets the last result, and returns the next.</param>
/// <param name="patience">How long a caller waits before the read counts as hanging.</param>
internal sealed class BackgroundRead<T>(Func<T?, T> read, TimeSpan patience)
    where T : class
{
    private readonly object _lock = new();
    private volatile T? _last;
    private TaskCompletionSource? _next;

    /// <summary>Identifies the thread that reads now. Null if none does.</summary>
    private object? _reader;
    private long? _readsSince;
    private int _abandoned;
    private bool _hangs;

    /// <summary>
    /// The result of the last completed read. Until the first result, callers wait without a timeout.
    /// </summary>
    public T? Last
    {
        get => _last;
        init => _last = value;
    }

    /// <summary>True if no read runs or hangs.</summary>
    public bool IsIdle
    {
        get
        {
            lock (_lock)
                return _reader is null && !_hangs;
        }
    }

    /// <summary>Called once each time that reading begins to hang.</summary>
    public Action? OnHanging { get; init; }

    /// <summary>
    /// Reads on the caller's thread. For the start of a program, which cannot go on without the result.
    /// </summary>
    public void ReadHere() => _last = read(_last);

    /// <summary>
    /// True if <see cref="Last"/> was read after this call began; false if reading hangs. Throws what the read throws.
    /// </summary>
    public async ValueTask<bool> RefreshAsync(CancellationToken cancellationToken)
    {
        if (Ask(out var limit) is not { } done)
            return false;
        await done.WaitAsync(limit, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!done.IsCompleted)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (BeginsToHang(done))
                OnHanging?.Invoke();
            return false;
        }

        await done.ConfigureAwait(false);
        return true;
    }

    /// <summary>Requests a read. Returns its task and the timeout, or null while reading hangs.</summary>
    private Task? Ask(out TimeSpan limit)
    {
        lock (_lock)
        {
            // After a hang, a retry will probably hang too, so its timeout is short.
            limit =
                _last is null ? Timeout.InfiniteTimeSpan
                : _hangs ? patience / 10
                : patience;
            if (_readsSince is { } since && Stopwatch.GetElapsedTime(since) > patience * Math.Pow(2, _abandoned + 1))
            {
                _reader = null;
                _readsSince = null;
                _abandoned++;
            }
            else if (_hangs && _reader is not null)
                return null;
            if (_reader is null)
            {
                var reader = new object();
                _ = BlockingWork.RunAsync(() => Run(reader));
                _reader = reader;
            }

            _next ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _next.Task;
        }
    }

    private bool BeginsToHang(Task done)
    {
        lock (_lock)
        {
            if (_hangs || done.IsCompleted)
                return false;
            _hangs = true;
            return true;
        }
    }

    private void Run(object reader)
    {
        while (TakeNext(reader) is { } done)
        {
            try
            {
                Finish(reader, done, read(_last), failure: null);
            }
            catch (Exception failure)
            {
                Finish(reader, done, result: null, failure);
            }
        }
    }

    private TaskCompletionSource? TakeNext(object reader)
    {
        lock (_lock)
        {
            if (_reader != reader)
                return null;
            var next = _next;
            _next = null;
            if (next is null)
                _reader = null;
            else
                _readsSince = Stopwatch.GetTimestamp();
            return next;
        }
    }

    private void Finish(object reader, TaskCompletionSource done, T? result, Exception? failure)
    {
        lock (_lock)
        {
            // Ignore an abandoned thread's result, which may be outdated.
            if (_reader != reader)
                return;
            _last = result ?? _last;
            _readsSince = null;
            _abandoned = 0;
            _hangs = false;
            if (failure is null)
                done.SetResult();
            else
                done.SetException(failure);
        }
    }
}
