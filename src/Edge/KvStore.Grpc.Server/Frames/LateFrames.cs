using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.IO.Pipelines;

namespace KvStore.Grpc.Server;

/// <summary>
/// Keeps late frames of ended calls from closing an HTTP/2 connection. Kestrel forgets a stream five seconds after
/// resetting it, and then treats its DATA or trailers as a connection error. So this class tracks the streams on which
/// the client may still send, and replaces such frames on other streams.
/// </summary>
/// <remarks>
/// <para>Late DATA is dropped, but the client must get its flow-control window back. Only Kestrel may start a write, so
/// it gets an empty SETTINGS frame, and <see cref="LateFrameWriter"/> replaces the acknowledgement by
/// WINDOW_UPDATE.</para>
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

    // The streams on which the client may still send, and those that the server reset before the client ended them.
    // Used only by the reader, with the client's stream numbers.
    private readonly HashSet<int> _open = [];
    private readonly HashSet<int> _recentResets = [];
    private int _lastStream;

    /// <summary>
    /// The stream inserted to carry an ended call's trailers, while their CONTINUATION frames are expected; else 0.
    /// </summary>
    private int _trailersStream;

    private int _ownSettings;
    private int _droppedBytes;

    public StreamNumbers Numbers { get; } = new();

    /// <summary>Whether the server's frames can go to the client as they are.</summary>
    public bool IsOutputUnchanged => Volatile.Read(ref _ownSettings) == 0 && Numbers.AreSame;

    /// <summary>
    /// The header `content-length: 1` in HPACK (RFC 7541, section 6.2.2). Late trailers are passed on as a request
    /// without a body, so this makes Kestrel refuse it even if it has a method and a path.
    /// </summary>
    private static ReadOnlySpan<byte> UnmetLength => [0x0f, 0x0d, 1, (byte)'1'];

    public static IDuplexPipe Absorb(IDuplexPipe transport)
    {
        var frames = new LateFrames();
        return new Duplex(new LateFrameReader(transport.Input, frames), new LateFrameWriter(transport.Output, frames));
    }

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
        if (!Numbers.AreSame || IsLate(frame))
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
        else if (isLate && _trailersStream == 0 && Numbers.TryInsertAfter(_lastStream, out _trailersStream))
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
            var stream = frame.Type == FrameHead.Priority ? frame.Stream : Numbers.ToServer(frame.Stream);
            Write(frame with { Stream = stream }, payload, output);
        }
    }

    /// <summary>Called when the server resets a stream, with the client's number for it.</summary>
    public void OnReset(int stream) => _newResets.Enqueue(stream);

    /// <summary>
    /// True if the next SETTINGS acknowledgement answers a SETTINGS frame that this class injected, and so must be
    /// dropped. Acknowledgements are identical, so counting them is enough.
    /// </summary>
    public bool TryTakeOwnSettings()
    {
        if (Volatile.Read(ref _ownSettings) == 0)
            return false;
        Interlocked.Decrement(ref _ownSettings);
        return true;
    }

    /// <summary>Returns and resets the number of dropped DATA bytes, which the client's window must get back.</summary>
    public int TakeDroppedBytes() => Interlocked.Exchange(ref _droppedBytes, 0);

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
            new FrameHead(code.Length, FrameHead.Reset, 0, Numbers.ToServer(frame.Stream)).WriteTo(output);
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

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
