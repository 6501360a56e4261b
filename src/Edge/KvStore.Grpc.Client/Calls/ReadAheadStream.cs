using System.Buffers;

namespace KvStore.Grpc.Client;

/// <summary>
/// Buffers a stream's response body, by reading all arrived messages at once. Grpc.Net.Client reads three times per
/// message, and each read of .NET's own body takes a lock and runs an asynchronous method. One reader at a time.
/// </summary>
/// <remarks>
/// Unlike <see cref="BufferedStream"/>, it holds memory only while it has unread bytes, because a client may have
/// thousands of idle watches.
/// </remarks>
internal sealed class ReadAheadStream(Stream body, OpenCall? call = null) : Stream
{
    /// <summary>The buffer size, enough for dozens of small events. Longer reads bypass the buffer.</summary>
    public const int AheadBytesMax = 8 * 1024;

    // Not returned to the pool when the stream is disposed, because another thread may still read.
    private byte[]? _ahead;
    private int _start;
    private int _end;
    private int _isDisposed;

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>
    /// Returns the same answer, whose body is now read ahead. The call ends when the body is disposed.
    /// </summary>
    public static HttpResponseMessage WrapBodyOf(HttpResponseMessage response, OpenCall? call)
    {
        var content = new StreamContent(new ReadAheadStream(response.Content.ReadAsStream(), call));
        foreach (var (name, values) in response.Content.Headers.NonValidated)
            content.Headers.TryAddWithoutValidation(name, values);
        response.Content = content;
        return response;
    }

    /// <summary>
    /// A zero-length read, with which Grpc.Net.Client begins each message, waits for bytes without renting a buffer.
    /// </summary>
    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (_ahead is not null)
            return new(Take(buffer.Span));
        return buffer.Length is 0 or >= AheadBytesMax
            ? body.ReadAsync(buffer, cancellationToken)
            : FillAsync(buffer, cancellationToken);
    }

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override int Read(byte[] buffer, int offset, int count) =>
        throw new NotSupportedException("answers are only read asynchronously");

    public override void Flush() { }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        if (disposing && Interlocked.Exchange(ref _isDisposed, 1) == 0)
        {
            body.Dispose();
            call?.Dispose();
        }

        base.Dispose(disposing);
    }

    private async ValueTask<int> FillAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        var ahead = ArrayPool<byte>.Shared.Rent(AheadBytesMax);
        _end = await body.ReadAsync(ahead, cancellationToken).ConfigureAwait(false);
        _ahead = ahead;
        _start = 0;
        return Take(buffer.Span);
    }

    private int Take(Span<byte> buffer)
    {
        var taken = Math.Min(buffer.Length, _end - _start);
        _ahead.AsSpan(_start, taken).CopyTo(buffer);
        _start += taken;
        if (_start == _end)
        {
            ArrayPool<byte>.Shared.Return(_ahead!);
            _ahead = null;
        }

        return taken;
    }
}
