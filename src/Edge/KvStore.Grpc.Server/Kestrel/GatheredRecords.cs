using System.IO.Pipelines;

namespace KvStore.Grpc.Server;

/// <summary>
/// The output of a connection below TLS. SslStream writes each record of 16 KiB by itself, and a pipe flushes after
/// each write. That would cost a system call and a wake-up for each record. This writer keeps the records until
/// SslStream is flushed. One writer at a time.
/// </summary>
internal sealed class GatheredRecords(PipeWriter output) : PipeWriter
{
    /// <summary>
    /// Records above the size of the pipe's own blocks go into pooled arrays of <see cref="LargeBlockBytes"/>.
    /// </summary>
    private const int SmallBlockBytes = 4096;

    private const int LargeBlockBytes = 64 * 1024;

    /// <summary>The unused part of the block last rented from the pipe. Valid until the next flush.</summary>
    private Memory<byte> _room;

    /// <summary>
    /// Whether records wait for a flush. False during the handshake, because SslStream does not flush alerts.
    /// </summary>
    public bool Gathers { get; set; }

    public override ValueTask<FlushResult> WriteAsync(
        ReadOnlyMemory<byte> source,
        CancellationToken cancellationToken = default
    )
    {
        if (!Gathers)
            return output.WriteAsync(source, cancellationToken);
        while (!source.IsEmpty)
        {
            if (_room.IsEmpty)
                _room = output.GetMemory(source.Length > SmallBlockBytes ? LargeBlockBytes : 0);
            var length = Math.Min(source.Length, _room.Length);
            source[..length].CopyTo(_room);
            output.Advance(length);
            source = source[length..];
            _room = _room[length..];
        }

        return default;
    }

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        _room = default;
        return output.FlushAsync(cancellationToken);
    }

    public override Memory<byte> GetMemory(int sizeHint = 0) =>
        throw new NotSupportedException("records are written with WriteAsync");

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override void Advance(int bytes) => throw new NotSupportedException("records are written with WriteAsync");

    public override void CancelPendingFlush() => output.CancelPendingFlush();

    public override void Complete(Exception? exception = null) => output.Complete(exception);
}
