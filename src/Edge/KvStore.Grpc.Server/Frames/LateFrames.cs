using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;

namespace KvStore.Grpc.Server;

/// <summary>
/// Keeps late frames of ended calls from closing an HTTP/2 connection. Kestrel forgets a stream five seconds after
/// resetting it, and then treats its DATA or trailers as a connection error. So this class tracks the streams on which
/// the client may still send, and replaces such frames on other streams.
/// </summary>
/// <remarks>
/// <para>Late DATA is dropped, but the client must get its flow-control window back. Kestrel gets an empty SETTINGS
/// frame instead, which makes it flush, and counts as a sign of life. WINDOW_UPDATE replaces the answer.</para>
/// <para>Late trailers cannot be dropped, because they may change the HPACK table. Kestrel gets them as a request on a
/// stream that <see cref="StreamNumbers"/> inserts, and decodes and refuses it.</para>
/// <para>One thread at a time reports the client's frames, and one the server's.</para>
/// </remarks>
internal sealed class LateFrames
{
    /// <summary>
    /// How many reset streams are remembered. A stream that is forgotten here is not freed early: Kestrel frees it
    /// after five seconds.
    /// </summary>
    private const int RecentResetsMax = 1024;

    private const int StreamClosedError = 0x5;

    private readonly ConcurrentQueue<int> _newResets = new();
    private readonly StreamNumbers _numbers = new();

    // The streams on which the client may still send, and those that the server reset before the client ended them.
    // Used only by the reader, with the client's stream numbers.
    private readonly HashSet<int> _open = [];
    private readonly HashSet<int> _recentResets = [];
    private int _lastStream;

    /// <summary>
    /// The stream inserted to carry an ended call's trailers, while their CONTINUATION frames are expected; else 0.
    /// </summary>
    private int _trailersStream;

    // The reader adds to these two counts, and the writer takes from them.
    private int _ownSettings;
    private int _droppedBytes;

    /// <summary>Whether Kestrel has acknowledged injected SETTINGS since its last flush. Used by the writer.</summary>
    private bool _owesCredit;

    /// <summary>
    /// The header `content-length: 1` in HPACK (RFC 7541, section 6.2.2). Late trailers are passed on as a request
    /// without a body, so this makes Kestrel refuse it even if it has a method and a path.
    /// </summary>
    private static ReadOnlySpan<byte> UnmetLength => [0x0f, 0x0d, 1, (byte)'1'];

    /// <summary>Closes the streams that the server has reset. Call it before the frames of each read.</summary>
    public void ApplyResets()
    {
        while (_newResets.TryDequeue(out var stream))
        {
            if (!_open.Remove(stream))
                continue;
            if (_recentResets.Count == RecentResetsMax)
                _recentResets.Clear();
            _recentResets.Add(stream);
        }
    }

    /// <summary>True if Kestrel can get the client's frame as it is. Otherwise call <see cref="Rewrite"/>.</summary>
    public bool TryPass(in FrameHead frame)
    {
        if (!_numbers.AreSame || IsLate(frame))
            return false;
        Follow(frame);
        return true;
    }

    /// <summary>Writes the replacement for a client's frame: always at least one frame.</summary>
    public void Rewrite(in FrameHead frame, in ReadOnlySequence<byte> payload, ArrayBufferWriter<byte> output)
    {
        var isLate = IsLate(frame);
        if (isLate && frame.Type == FrameHead.Data)
        {
            DropData(frame, output);
        }
        else if (isLate && _trailersStream == 0 && _numbers.TryInsertAfter(_lastStream, out _trailersStream))
        {
            WriteTrailers(frame with { Flags = (byte)(frame.Flags | FrameHead.EndOrAck) }, payload, output);
        }
        else if (frame.Type == FrameHead.Continuation && _trailersStream != 0)
        {
            WriteTrailers(frame, payload, output);
        }
        else
        {
            Follow(frame);
            // PRIORITY frames keep their stream number: Kestrel only checks that a stream does not depend on itself.
            var stream = frame.Type == FrameHead.Priority ? frame.Stream : _numbers.ToServer(frame.Stream);
            Write(frame with { Stream = stream }, payload, output);
        }
    }

    /// <summary>
    /// Gives a frame of Kestrel the client's stream number. False if the frame answers an injected one, and so must be
    /// dropped.
    /// </summary>
    public bool TrySend(ref FrameHead frame)
    {
        // Acknowledgements are identical, so counting them is enough.
        if (frame is { Type: FrameHead.Settings, Flags: FrameHead.EndOrAck } && Volatile.Read(ref _ownSettings) > 0)
        {
            Interlocked.Decrement(ref _ownSettings);
            _owesCredit = true;
            return false;
        }

        if (_numbers.ToClient(frame.Stream) is not { } stream)
            return false;
        if (frame.Type == FrameHead.Reset)
            _newResets.Enqueue(stream);
        frame = frame with { Stream = stream };
        return true;
    }

    /// <summary>The number of dropped DATA bytes that this flush must give back to the client's window (F-4).</summary>
    public int TakeCredit()
    {
        if (!_owesCredit)
            return 0;
        _owesCredit = false;
        return Interlocked.Exchange(ref _droppedBytes, 0);
    }

    private bool IsLate(in FrameHead frame) =>
        frame.Type <= FrameHead.Headers
        && frame.Stream <= _lastStream
        && int.IsOddInteger(frame.Stream)
        && !_open.Contains(frame.Stream);

    private void Follow(in FrameHead frame)
    {
        if (frame.Type == FrameHead.Headers && frame.Stream > _lastStream)
        {
            _lastStream = frame.Stream;
            if (!frame.EndsStream)
                _open.Add(frame.Stream);
        }
        else if (frame.EndsStream || frame.Type == FrameHead.Reset)
        {
            _open.Remove(frame.Stream);
        }
    }

    private void DropData(in FrameHead frame, ArrayBufferWriter<byte> output)
    {
        if (frame.EndsStream && _recentResets.Remove(frame.Stream))
        {
            // Inject RST_STREAM, so that Kestrel frees the stream now. It is ignored if the stream is already freed.
            Span<byte> code = stackalloc byte[sizeof(int)];
            BinaryPrimitives.WriteInt32BigEndian(code, StreamClosedError);
            new FrameHead(code.Length, FrameHead.Reset, 0, _numbers.ToServer(frame.Stream)).WriteTo(output);
            output.Write(code);
            if (frame.PayloadBytes == 0)
                return;
        }

        Interlocked.Add(ref _droppedBytes, frame.PayloadBytes);
        Interlocked.Increment(ref _ownSettings);
        new FrameHead(0, FrameHead.Settings, 0, 0).WriteTo(output);
    }

    private void WriteTrailers(in FrameHead frame, in ReadOnlySequence<byte> payload, ArrayBufferWriter<byte> output)
    {
        var flags = (byte)(frame.Flags & ~FrameHead.EndHeaders);
        Write(frame with { Flags = flags, Stream = _trailersStream }, payload, output);
        if ((frame.Flags & FrameHead.EndHeaders) == 0)
            return;
        new FrameHead(UnmetLength.Length, FrameHead.Continuation, FrameHead.EndHeaders, _trailersStream).WriteTo(
            output
        );
        output.Write(UnmetLength);
        _trailersStream = 0;
    }

    private static void Write(in FrameHead frame, in ReadOnlySequence<byte> payload, ArrayBufferWriter<byte> output)
    {
        frame.WriteTo(output);
        foreach (var segment in payload)
            output.Write(segment.Span);
    }
}
