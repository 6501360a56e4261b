using System.Buffers.Binary;
using KvStore.Grpc;
using KvStore.Primitives;

namespace KvStore.PeerTransport;

/// <summary>
/// Reads the frames of an upgraded connection. Each has a prefix of a zero byte and its length, the same as a gRPC
/// message. One reader at a time.
/// </summary>
/// <remarks>
/// Data is read directly into its final buffer, so a frame is in one piece, and large frames are not joined from small
/// ones.
/// </remarks>
internal sealed class PeerFrames(Stream stream, int lengthMax)
{
    public const int HeadBytes = 1 + sizeof(uint);

    /// <summary>Minimum size of the read buffer, enough for many small frames.</summary>
    private const int ReadBytesMin = 16 * 1024;

    /// <summary>
    /// When a frame announces its length, the buffer grows at once up to this size. Beyond it, the buffer is at most
    /// four times the received data, so that a large announced length alone costs no memory.
    /// </summary>
    private const int TrustedLengthMax = 1024 * 1024;

    /// <summary>A buffer up to this size is kept for later frames. A larger one is returned when it is empty.</summary>
    private const int KeptBytesMax = 4 * 1024 * 1024;

    private byte[] _buffer = [];
    private int _start;
    private int _end;

    /// <summary>The current frame; valid until the next one is read.</summary>
    public ReadOnlyMemory<byte> Current { get; private set; }

    public static void WriteHead(Span<byte> destination, int length)
    {
        destination[0] = 0;
        BinaryPrimitives.WriteInt32BigEndian(destination[1..], length);
    }

    /// <summary>A frame with its prefix, for the caller to fill.</summary>
    public static byte[] Allocate(int length)
    {
        var framed = new byte[HeadBytes + length];
        WriteHead(framed, length);
        return framed;
    }

    /// <summary>Reads one small frame and nothing beyond it, so that another reader can follow.</summary>
    public static async Task<byte[]> ReadOneAsync(Stream stream, int lengthMax, CancellationToken cancellationToken)
    {
        var head = new byte[HeadBytes];
        await stream.ReadExactlyAsync(head, cancellationToken);
        var length = BinaryPrimitives.ReadUInt32BigEndian(head.AsSpan(1));
        var frame =
            length <= lengthMax ? new byte[length] : throw new GrpcException(GrpcTexts.TooLarge(length, lengthMax));
        await stream.ReadExactlyAsync(frame, cancellationToken);
        return frame;
    }

    /// <summary>False at the end of the stream; an end within a frame is an error.</summary>
    public async ValueTask<bool> MoveNextAsync(CancellationToken cancellationToken)
    {
        Current = default;
        while (true)
        {
            if (TryTake(out var announced))
                return true;
            MakeRoom(HeadBytes + announced);
            var read = await stream.ReadAsync(_buffer.AsMemory(_end), cancellationToken);
            _end += read;
            if (read == 0)
                return _start == _end
                    ? Release()
                    : throw new GrpcException(StatusCode.Internal, GrpcTexts.TruncatedMessage);
        }
    }

    private bool TryTake(out long announced)
    {
        announced = 0;
        var arrived = _buffer.AsSpan(_start, _end - _start);
        if (arrived.Length < HeadBytes)
            return false;
        announced = BinaryPrimitives.ReadUInt32BigEndian(arrived[1..]);
        if (announced > lengthMax)
            throw new GrpcException(GrpcTexts.TooLarge(announced, lengthMax));
        if (arrived[0] != 0)
            throw new GrpcException(GrpcTexts.UnexpectedFlag(arrived[0]));
        if (arrived.Length < HeadBytes + announced)
            return false;
        Current = _buffer.AsMemory(_start + HeadBytes, (int)announced);
        _start += HeadBytes + (int)announced;
        return true;
    }

    /// <summary>
    /// Makes space for at least one read, and for as much of the current frame as <see cref="TrustedLengthMax"/>
    /// allows.
    /// </summary>
    private void MakeRoom(long frameBytes)
    {
        var arrived = _end - _start;
        var wanted = (int)
            Math.Min(Math.Clamp(frameBytes, ReadBytesMin, Math.Max(TrustedLengthMax, 4L * arrived)), Array.MaxLength);
        if (arrived == 0)
        {
            _start = 0;
            _end = 0;
            if (_buffer.Length > KeptBytesMax || _buffer.Length > LargeArrays.Limit?.KeptBytesMax)
                Release();
        }

        // A large buffer is filled completely before it grows, so that its content is seldom copied.
        var isEnough = _start + (long)wanted <= _buffer.Length || (_start == 0 && _buffer.Length >= TrustedLengthMax);
        if (isEnough && _end < _buffer.Length)
            return;
        var former = _buffer;
        if (wanted > former.Length)
            _buffer = LargeArrays.Pool.Rent(wanted);
        former.AsSpan(_start, arrived).CopyTo(_buffer);
        if (former != _buffer && former.Length > 0)
            LargeArrays.Pool.Return(former);
        _start = 0;
        _end = arrived;
    }

    /// <summary>Returns the empty buffer to the pool. Always returns false, for "no more frames".</summary>
    private bool Release()
    {
        if (_buffer.Length > 0)
            LargeArrays.Pool.Return(_buffer);
        _buffer = [];
        return false;
    }
}
