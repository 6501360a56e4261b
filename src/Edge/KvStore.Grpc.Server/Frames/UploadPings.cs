using System.Buffers;
using System.IO.Pipelines;

namespace KvStore.Grpc.Server;

/// <summary>
/// The output of an HTTP/2 connection, which adds pings while a request arrives slowly. Kestrel sends nothing until
/// half a window has arrived, and the client's pings queue behind its request, so the client would consider this server
/// dead. etcd needs no such pings, because its windows are small.
/// </summary>
/// <remarks>
/// Kestrel owns the output from its first write until its flush completes. It flushes only whole frames and header
/// blocks, so at any other time the connection's reader may add a frame.
/// </remarks>
internal sealed class UploadPings(PipeWriter output, TimeProvider time) : PipeWriter
{
    /// <summary>
    /// Pings begin after this many bytes were received with nothing sent back. A smaller unanswered request is not a
    /// slow upload; it is waiting for something, such as a lock.
    /// </summary>
    private const int UnansweredBytesMin = 4096;

    /// <summary>
    /// How long the server may send nothing before it pings: a third of the time after which KvStore's client probes a
    /// quiet connection.
    /// </summary>
    private static readonly TimeSpan _silenceMax = TimeSpan.FromMilliseconds(500);

    private readonly Lock _lock = new();

    // Whether Kestrel owns the output. True at first, because the server's SETTINGS must be the first frame.
    private volatile bool _isTaken = true;
    private long _flushedAt;
    private Task _pinging = Task.CompletedTask;

    /// <summary>What Kestrel writes while a ping is still being flushed; null at other times.</summary>
    private ArrayBufferWriter<byte>? _held;

    // The bytes received since the last flush, and the time of that flush. Used only by the reader.
    private long _unansweredBytes;
    private long _unansweredSince;

    private static ReadOnlySpan<byte> Ping => [0, 0, 8, FrameHead.Ping, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

    public override bool CanGetUnflushedBytes => output.CanGetUnflushedBytes;

    public override long UnflushedBytes => output.UnflushedBytes + (_held?.WrittenCount ?? 0);

    /// <summary>Called by the connection's reader, with the number of new bytes.</summary>
    public void OnReceived(long bytes)
    {
        var flushedAt = Volatile.Read(ref _flushedAt);
        _unansweredBytes = flushedAt == _unansweredSince ? _unansweredBytes + bytes : bytes;
        _unansweredSince = flushedAt;
        if (_unansweredBytes < UnansweredBytesMin || time.GetElapsedTime(flushedAt) < _silenceMax)
            return;
        lock (_lock)
        {
            if (!_isTaken && _pinging.IsCompleted)
                _pinging = PingAsync();
        }
    }

    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        Take();
        return _held is null ? output.GetMemory(sizeHint) : _held.GetMemory(sizeHint);
    }

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override void Advance(int bytes)
    {
        if (_held is null)
            output.Advance(bytes);
        else
            _held.Advance(bytes);
    }

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        Take();
        var flush = _held is null ? output.FlushAsync(cancellationToken) : FlushHeldAsync(cancellationToken);
        if (!flush.IsCompletedSuccessfully)
            return ReleaseAfterAsync(flush);
        var result = flush.Result;
        Release();
        return ValueTask.FromResult(result);
    }

    public override void CancelPendingFlush() => output.CancelPendingFlush();

    public override void Complete(Exception? exception = null)
    {
        Take();
        if (_pinging.IsCompleted)
            output.Complete(exception);
        else
            _ = _pinging.ContinueWith(_ => output.Complete(exception), TaskScheduler.Default);
    }

    private async Task PingAsync()
    {
        Volatile.Write(ref _flushedAt, time.GetTimestamp());
        try
        {
            output.Write(Ping);
            await output.FlushAsync().ConfigureAwait(false);
        }
        catch (Exception ended) when (ended is IOException or InvalidOperationException or OperationCanceledException)
        {
            // The connection is closed, which Kestrel's own next read or write reports.
        }
    }

    private void Take()
    {
        if (_isTaken)
            return;
        lock (_lock)
        {
            _isTaken = true;
            _held = _pinging.IsCompleted ? null : new ArrayBufferWriter<byte>();
        }
    }

    private void Release()
    {
        Volatile.Write(ref _flushedAt, time.GetTimestamp());
        _isTaken = false;
    }

    private async ValueTask<FlushResult> FlushHeldAsync(CancellationToken cancellationToken)
    {
        await _pinging.ConfigureAwait(false);
        output.Write(_held!.WrittenSpan);
        _held = null;
        return await output.FlushAsync(cancellationToken).ConfigureAwait(false);
    }

    private async ValueTask<FlushResult> ReleaseAfterAsync(ValueTask<FlushResult> flush)
    {
        var result = await flush.ConfigureAwait(false);
        Release();
        return result;
    }
}
