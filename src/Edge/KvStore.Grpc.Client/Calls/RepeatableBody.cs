using System.Net;

namespace KvStore.Grpc.Client;

/// <summary>
/// A request body that can be resent. .NET retries a request that a stopping server refuses, but Grpc.Net.Client writes
/// each message only once. So this class keeps the messages until the answer begins.
/// </summary>
internal sealed class RepeatableBody : HttpContent
{
    /// <summary>
    /// More than servers accept in one request. A longer body is not kept, so it cannot be sent again.
    /// </summary>
    private const int KeptBytesMax = 4 * 1024 * 1024;

    private readonly HttpContent _messages;

    // Grpc.Net.Client may write new messages while the kept ones are being resent.
    private readonly SemaphoreSlim _writeLock = new(1, 1);
    private volatile MemoryStream? _kept = new();
    private Stream _connection = Stream.Null;
    private Task? _writing;

    public RepeatableBody(HttpContent messages)
    {
        _messages = messages;
        Headers.TryAddWithoutValidation("Content-Type", GrpcHeaders.ContentType);
    }

    /// <summary>Called when the answer begins. From then on the request is not sent again.</summary>
    public void OnAnswered() => _kept = null;

    protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
    {
        await _writeLock.WaitAsync().ConfigureAwait(false);
        try
        {
            _connection = stream;
            if (_writing is not null)
            {
                var kept = _kept
                    ?? throw new IOException("the request cannot be sent again: it is too large to keep a copy");
                await SendAsync(kept.GetBuffer().AsMemory(0, (int)kept.Length), CancellationToken.None)
                    .ConfigureAwait(false);
                await SendAsync(null, CancellationToken.None).ConfigureAwait(false);
            }
        }
        finally
        {
            _writeLock.Release();
        }

        _writing ??= _messages.CopyToAsync(new Messages(this));
        await _writing.ConfigureAwait(false);
    }

    protected override bool TryComputeLength(out long length)
    {
        // gRPC requests have no content-length, and some servers refuse one.
        length = 0;
        return false;
    }

    /// <param name="bytes">The bytes to write; null to flush.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    private async ValueTask WriteAsync(ReadOnlyMemory<byte>? bytes, CancellationToken cancellationToken)
    {
        await _writeLock.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (bytes is { } written && _kept is { } kept)
            {
                if (kept.Length + written.Length > KeptBytesMax)
                    _kept = null;
                else
                    kept.Write(written.Span);
            }

            await SendAsync(bytes, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _writeLock.Release();
        }
    }

    private async ValueTask SendAsync(ReadOnlyMemory<byte>? bytes, CancellationToken cancellationToken)
    {
        try
        {
            if (bytes is { } written)
                await _connection.WriteAsync(written, cancellationToken).ConfigureAwait(false);
            else
                await _connection.FlushAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (Exception) when (_kept is not null && !cancellationToken.IsCancellationRequested)
        {
            // Ignore the write error: the answer gives the reason, and throwing would stop .NET from retrying.
        }
    }

    /// <summary>The stream that Grpc.Net.Client writes its messages to.</summary>
    private sealed class Messages(RepeatableBody body) : Stream
    {
        public override bool CanRead => false;

        public override bool CanSeek => false;

        public override bool CanWrite => true;

        public override long Length => throw new NotSupportedException();

        public override long Position
        {
            get => throw new NotSupportedException();
            set => throw new NotSupportedException();
        }

        public override ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer,
            CancellationToken cancellationToken = default
        ) => body.WriteAsync(buffer, cancellationToken);

        public override Task FlushAsync(CancellationToken cancellationToken) =>
            body.WriteAsync(null, cancellationToken).AsTask();

        public override void Flush() => throw new NotSupportedException();

        public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

        public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

        public override void SetLength(long value) => throw new NotSupportedException();

        public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();
    }
}
