namespace KvStore.Grpc.Server;

/// <summary>
/// Finds the frame headers in Kestrel's output, however its bytes are split. It stores no payload and checks nothing.
/// One caller at a time.
/// </summary>
internal struct FrameWalker
{
    /// <summary>Bytes until the next frame header.</summary>
    private int _toSkip;

    private int _headBytes;
    private HeadBuffer _head;

    public readonly bool IsBetweenFrames => _toSkip == 0 && _headBytes == 0;

    /// <summary>How much of an incomplete frame header was read.</summary>
    public readonly int HeadBytesSeen => _headBytes;

    /// <summary>Removes and returns the bytes before the next frame header.</summary>
    public ReadOnlySpan<byte> TakePayload(scoped ref ReadOnlySpan<byte> bytes)
    {
        var payload = bytes[..Math.Min(_toSkip, bytes.Length)];
        _toSkip -= payload.Length;
        bytes = bytes[payload.Length..];
        return payload;
    }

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

        head = FrameHead.Read(_head);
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
