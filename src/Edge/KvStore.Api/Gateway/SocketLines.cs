using System.Net.WebSockets;
using KvStore.Primitives;

namespace KvStore.Api;

/// <summary>
/// Sends each line as one text message, without its line end. Text without a line end is sent when the stream is
/// completed. Only <paramref name="aborted"/> interrupts a frame, because no close frame can follow half a frame.
/// </summary>
internal sealed class SocketLines(WebSocket socket, CancellationToken aborted) : Stream
{
    /// <summary>
    /// A longer message is sent in several frames (RFC 6455, 5.4). .NET copies each frame into an array of its shared
    /// pool, which would keep large ones where the memory budget can neither count nor free them. With its header of
    /// at most 14 bytes, a frame fills an array of 64 KiB.
    /// </summary>
    private const int FrameBytesMax = (64 << 10) - 14;

    private readonly ByteWriter _frame = new();

    public override bool CanRead => false;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer,
        CancellationToken cancellationToken = default
    )
    {
        cancellationToken.ThrowIfCancellationRequested();
        while (buffer.Span.IndexOf((byte)'\n') is >= 0 and var end)
        {
            await AppendAsync(buffer[..end]).ConfigureAwait(false);
            buffer = buffer[(end + 1)..];
            await SendAsync(endsMessage: true).ConfigureAwait(false);
        }

        await AppendAsync(buffer).ConfigureAwait(false);
    }

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override void Flush()
    {
        // Nothing to do: whole lines were already sent.
    }

    public override async ValueTask DisposeAsync()
    {
        try
        {
            if (_frame.WrittenCount > 0 && socket.State == WebSocketState.Open)
                await SendAsync(endsMessage: true).ConfigureAwait(false);
        }
        catch (Exception gone) when (gone is OperationCanceledException or IOException)
        {
            // The client is gone, so there is nothing to send.
        }

        await base.DisposeAsync().ConfigureAwait(false);
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    /// <summary>A full frame is sent only if more text follows, so that a message's last frame has text.</summary>
    private async ValueTask AppendAsync(ReadOnlyMemory<byte> text)
    {
        while (_frame.WrittenCount + text.Length > FrameBytesMax)
        {
            var room = FrameBytesMax - _frame.WrittenCount;
            _frame.Write(text.Span[..room]);
            text = text[room..];
            await SendAsync(endsMessage: false).ConfigureAwait(false);
        }

        _frame.Write(text.Span);
    }

    private async ValueTask SendAsync(bool endsMessage)
    {
        try
        {
            await socket
                .SendAsync(_frame.WrittenMemory, WebSocketMessageType.Text, endsMessage, aborted)
                .ConfigureAwait(false);
        }
        catch (WebSocketException gone)
        {
            throw new IOException(gone.Message, gone);
        }

        _frame.Clear();
    }
}
