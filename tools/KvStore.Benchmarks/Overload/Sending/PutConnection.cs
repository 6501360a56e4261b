using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;
using Google.Protobuf;
using KvStore.Load;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>
/// The client's side of an HTTP/2 connection (RFC 9113) that carries puts, and the renewals of one lease. It does no
/// I/O: bytes go into <see cref="Receive"/>, and come out of <see cref="TakeOutput"/>. A put costs no allocation and no
/// exception, whereas a gRPC library spends more on a refused call than the server does. Not thread-safe.
/// </summary>
internal sealed class PutConnection
{
    /// <summary>etcd sets no limit on streams, so this bounds the open puts of a connection.</summary>
    private const int OpenPutsMax = 8192;

    private const int FrameHeadBytes = 9;
    private const int PayloadBytesMax = 16_384;
    private const int DefaultWindowBytes = 65_535;
    private const int ReceiveWindowBytes = 1 << 30;
    private const int MaxConcurrentStreams = 3;
    private const int InitialWindowSize = 4;
    private const byte PaddedOrPriority = 0x28;
    private const byte Cancel = 8;

    private readonly PutBodies _bodies;
    private readonly Action<SentPut> _onEnded;
    private readonly CallHeaders _headers;
    private readonly StatusReader _statuses = new();
    private readonly Dictionary<int, SentPut> _open = [];
    private readonly Queue<int> _withoutBody = new();
    private readonly Upload _put;
    private readonly Upload _renewal = new();
    private ArrayBufferWriter<byte> _output = new();
    private ArrayBufferWriter<byte> _taken = new();
    private int _lastStream = -1;
    private long _window = DefaultWindowBytes;
    private long _initialStreamWindow = DefaultWindowBytes;
    private int _receivedBytes;

    // Null until the server's settings have come.
    private long? _streamsMax;

    public PutConnection(Uri url, PutBodies bodies, Action<SentPut> onEnded)
    {
        _bodies = bodies;
        _onEnded = onEnded;
        _headers = new CallHeaders(url);
        _put = new Upload { Body = bodies.CreateBody() };
        _output.Write(Http2Wire.Preface);
        Span<byte> setting = [0, InitialWindowSize, 0, 0, 0, 0];
        BinaryPrimitives.WriteInt32BigEndian(setting[2..], ReceiveWindowBytes);
        WriteFrame(Http2Frame.Settings, flags: 0, stream: 0, setting);
        WriteWindowUpdate(ReceiveWindowBytes);
    }

    public int OpenPuts => _open.Count;

    public int OutputBytes => _output.WrittenCount;

    /// <summary>False while the server's limits allow no further put. One stream is kept for the renewals.</summary>
    public bool CanBeginPut => _open.Count + 1 < _streamsMax && _open.Count < OpenPutsMax;

    /// <summary>
    /// As gRPC's libraries do, sends the headers at once, even if the body must wait for flow control.
    /// </summary>
    public void BeginPut(SentPut put)
    {
        put.Number = _bodies.NextNumber();
        var stream = Open(_headers.NextOfPut());
        _open.Add(stream, put);
        _withoutBody.Enqueue(stream);
        SendWhatFits();
    }

    /// <summary>Renews a lease on a stream that stays open, as etcd's client does. The answer is not read.</summary>
    public void Renew(long lease)
    {
        if (_streamsMax is null || _renewal.UnsentBytes > 0)
            return;
        if (_renewal.Stream == 0)
            Assign(_renewal, Open(_headers.OfRenewals));
        _renewal.Body = Http2Wire.Message(new LeaseKeepAliveRequest { ID = lease }.ToByteArray());
        _renewal.UnsentBytes = _renewal.Body.Length;
        SendWhatFits();
    }

    /// <summary>The bytes to send. They are valid until the next call of this method.</summary>
    public ReadOnlyMemory<byte> TakeOutput()
    {
        (_output, _taken) = (_taken, _output);
        _output.ResetWrittenCount();
        return _taken.WrittenMemory;
    }

    /// <summary>Handles all whole frames, and returns their length.</summary>
    /// <exception cref="IOException">The server ends the connection.</exception>
    public int Receive(ReadOnlySpan<byte> input)
    {
        var rest = input;
        while (rest.Length >= FrameHeadBytes)
        {
            var end = FrameHeadBytes + (int)(BinaryPrimitives.ReadUInt32BigEndian(rest) >> 8);
            if (rest.Length < end)
                break;
            OnFrame(type: rest[3], flags: rest[4], stream: Read31Bits(rest[5..]), rest[FrameHeadBytes..end]);
            rest = rest[end..];
        }

        SendWhatFits();
        return input.Length - rest.Length;
    }

    /// <summary>Fails all open puts, after the connection has ended.</summary>
    public void FailOpenPuts()
    {
        foreach (var put in _open.Values)
            _onEnded(put with { Outcome = PutOutcome.Failed, Failure = "the connection was closed" });
        _open.Clear();
    }

    private void OnFrame(byte type, byte flags, int stream, ReadOnlySpan<byte> payload)
    {
        switch (type)
        {
            case Http2Frame.Data or Http2Frame.Headers when (flags & PaddedOrPriority) != 0:
            case Http2Frame.Headers when (flags & Http2Frame.EndHeaders) == 0:
                throw new InvalidDataException("the generator reads no padding, priority or continuation");
            case Http2Frame.Data:
                OnData(stream, payload);
                break;
            case Http2Frame.Headers:
                OnHeaders(stream, payload, isLast: (flags & Http2Frame.EndStream) != 0);
                break;
            case Http2Frame.ResetStream:
                OnReset(stream, code: Read31Bits(payload));
                break;
            case Http2Frame.Settings when (flags & Http2Frame.Acknowledged) == 0:
                OnSettings(payload);
                break;
            case Http2Frame.Ping when (flags & Http2Frame.Acknowledged) == 0:
                WriteFrame(Http2Frame.Ping, Http2Frame.Acknowledged, stream: 0, payload);
                break;
            case Http2Frame.WindowUpdate when stream == 0:
                _window += Read31Bits(payload);
                break;
            case Http2Frame.WindowUpdate when UploadOf(stream) is { } upload:
                upload.Window += Read31Bits(payload);
                break;
            case Http2Frame.GoAway:
                var text = Encoding.Latin1.GetString(payload[8..]);
                throw new IOException(Invariant($"GOAWAY with HTTP/2 error {Read31Bits(payload[4..])} {text}").Trim());
        }
    }

    private void OnData(int stream, ReadOnlySpan<byte> payload)
    {
        _receivedBytes += payload.Length;
        if (_receivedBytes > ReceiveWindowBytes / 2)
        {
            WriteWindowUpdate(_receivedBytes);
            _receivedBytes = 0;
        }

        // The answer to a put is some 30 bytes. A server may send gRPC's prefix, which begins with 0, in its own frame.
        var answer = payload is [0, _, _, _, _, .. var message] ? message : payload;
        ref var put = ref CollectionsMarshal.GetValueRefOrNullRef(_open, stream);
        if (answer.IsEmpty || Unsafe.IsNullRef(ref put))
            return;
        var header = EncodedFields.BytesOf(answer, PutResponse.HeaderFieldNumber);
        put.Revision = EncodedFields.NumberOf(header, ResponseHeader.RevisionFieldNumber);
        put.Term = EncodedFields.NumberOf(header, ResponseHeader.RaftTermFieldNumber);
    }

    private void OnHeaders(int stream, ReadOnlySpan<byte> block, bool isLast)
    {
        var (code, message) = _statuses.Read(block);
        if (!isLast)
            return;
        if (UploadOf(stream) is { } upload)
        {
            if (upload == _renewal || upload.UnsentBytes > 0)
                WriteFrame(Http2Frame.ResetStream, flags: 0, stream, [0, 0, 0, Cancel]);
            upload.Close();
        }

        if (!_open.Remove(stream, out var put))
            return;
        if (code == "0")
            put.Outcome = PutOutcome.Done;
        else if (message == EtcdErrors.TooManyRequests.Text)
            put.Outcome = PutOutcome.Refused;
        else
            put.Failure = message.Length > 0 ? message : $"gRPC status {code ?? "missing"}";
        _onEnded(put);
    }

    private void OnReset(int stream, int code)
    {
        UploadOf(stream)?.Close();
        if (_open.Remove(stream, out var put))
            _onEnded(put with { Failure = Invariant($"RST_STREAM with HTTP/2 error {code}") });
    }

    private void OnSettings(ReadOnlySpan<byte> settings)
    {
        _streamsMax ??= long.MaxValue;
        for (; !settings.IsEmpty; settings = settings[6..])
        {
            var name = BinaryPrimitives.ReadUInt16BigEndian(settings);
            var value = BinaryPrimitives.ReadUInt32BigEndian(settings[2..]);
            if (name == MaxConcurrentStreams)
            {
                _streamsMax = value;
            }
            else if (name == InitialWindowSize)
            {
                _put.Window += value - _initialStreamWindow;
                _renewal.Window += value - _initialStreamWindow;
                _initialStreamWindow = value;
            }
        }

        WriteFrame(Http2Frame.Settings, Http2Frame.Acknowledged, stream: 0, []);
    }

    private Upload? UploadOf(int stream)
    {
        if (stream == _put.Stream)
            return _put;
        return stream == _renewal.Stream ? _renewal : null;
    }

    private int Open(byte[] headers)
    {
        _lastStream += 2;
        WriteFrame(Http2Frame.Headers, Http2Frame.EndHeaders, _lastStream, headers);
        return _lastStream;
    }

    private void Assign(Upload upload, int stream)
    {
        upload.Stream = stream;
        upload.Window = _initialStreamWindow;
    }

    private void SendWhatFits()
    {
        SendWhatFits(_renewal, lastFlags: 0);
        SendWhatFits(_put, lastFlags: Http2Frame.EndStream);
        while (_put.UnsentBytes == 0 && _withoutBody.TryDequeue(out var stream))
        {
            if (!_open.TryGetValue(stream, out var put))
                continue;
            Assign(_put, stream);
            _bodies.Write(put.Number, _put.Body);
            _put.UnsentBytes = _put.Body.Length;
            SendWhatFits(_put, lastFlags: Http2Frame.EndStream);
        }
    }

    private void SendWhatFits(Upload upload, byte lastFlags)
    {
        while (upload.UnsentBytes > 0 && Math.Min(_window, upload.Window) is > 0 and var window)
        {
            var length = (int)Math.Min(window, Math.Min(upload.UnsentBytes, PayloadBytesMax));
            var part = upload.Body.AsSpan(upload.Body.Length - upload.UnsentBytes, length);
            upload.UnsentBytes -= length;
            upload.Window -= length;
            _window -= length;
            WriteFrame(Http2Frame.Data, upload.UnsentBytes == 0 ? lastFlags : (byte)0, upload.Stream, part);
        }
    }

    private void WriteWindowUpdate(int bytes)
    {
        Span<byte> payload = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(payload, bytes);
        WriteFrame(Http2Frame.WindowUpdate, flags: 0, stream: 0, payload);
    }

    private void WriteFrame(byte type, byte flags, int stream, ReadOnlySpan<byte> payload)
    {
        var frame = _output.GetSpan(FrameHeadBytes + payload.Length);
        BinaryPrimitives.WriteInt32BigEndian(frame, (payload.Length << 8) | type);
        frame[4] = flags;
        BinaryPrimitives.WriteInt32BigEndian(frame[5..], stream);
        payload.CopyTo(frame[FrameHeadBytes..]);
        _output.Advance(FrameHeadBytes + payload.Length);
    }

    private static int Read31Bits(ReadOnlySpan<byte> bytes) =>
        BinaryPrimitives.ReadInt32BigEndian(bytes) & int.MaxValue;

    /// <summary>A request body on its way out, and the flow-control window of its stream.</summary>
    private sealed class Upload
    {
        public byte[] Body { get; set; } = [];

        /// <summary>0 if no stream is open.</summary>
        public int Stream { get; set; }

        public long Window { get; set; }

        public int UnsentBytes { get; set; }

        public void Close()
        {
            Stream = 0;
            UnsentBytes = 0;
        }
    }
}
