using System.Buffers.Binary;

namespace KvStore.Grpc.Server;

/// <summary>
/// Finds the frame headers in one direction of an HTTP/2 connection, however its bytes are split. It stores no payload
/// and checks nothing; the web server refuses frames that are too long. One caller at a time.
/// </summary>
internal struct FrameWalker(int prefaceBytes)
{
    /// <summary>Bytes until the next frame header.</summary>
    private int _toSkip = prefaceBytes;

    private int _headBytes;
    private HeadBuffer _head;

    public readonly bool IsBetweenFrames => _toSkip == 0 && _headBytes == 0;

    /// <summary>
    /// Reads up to the end of the next frame header and removes these bytes. False if there was no complete header;
    /// then all bytes were removed.
    /// </summary>
    public bool TryNext(ref ReadOnlySpan<byte> bytes, out FrameHead head)
    {
        var skipped = Math.Min(_toSkip, bytes.Length);
        _toSkip -= skipped;
        bytes = bytes[skipped..];
        var taken = Math.Min(FrameHead.Bytes - _headBytes, bytes.Length);
        bytes[..taken].CopyTo(_head[_headBytes..]);
        _headBytes += taken;
        bytes = bytes[taken..];
        if (_headBytes < FrameHead.Bytes)
        {
            head = default;
            return false;
        }

        ReadOnlySpan<byte> whole = _head;
        head = new FrameHead(
            (whole[0] << 16) | (whole[1] << 8) | whole[2],
            whole[3],
            whole[4],
            BinaryPrimitives.ReadInt32BigEndian(whole[5..]) & int.MaxValue
        );
        _toSkip = head.PayloadBytes;
        _headBytes = 0;
        return true;
    }

    [System.Runtime.CompilerServices.InlineArray(FrameHead.Bytes)]
    private struct HeadBuffer
    {
        private byte _first;
    }
}

/// <summary>The nine bytes before every HTTP/2 frame (RFC 9113, section 4.1), without the reserved bit.</summary>
internal readonly record struct FrameHead(int PayloadBytes, byte Type, byte Flags, int Stream)
{
    public const int Bytes = 9;
    public const byte Data = 0;
    public const byte Headers = 1;
    public const byte Reset = 3;
    public const byte Ping = 6;
    public const byte GoAway = 7;
    public const byte Continuation = 9;

    /// <summary>The flag END_STREAM of DATA and HEADERS, and ACK of PING.</summary>
    private const byte EndOrAck = 0x1;

    public bool EndsStream => Type <= Headers && (Flags & EndOrAck) != 0;

    public bool AsksForPong => Type == Ping && (Flags & EndOrAck) == 0;
}
