using System.Buffers.Binary;
using System.Text;
using System.Threading.Channels;
using KvStore.Grpc;

namespace KvStore.PeerTransport;

/// <summary>
/// The frames that carry calls on a connection that the answering member has opened. HTTP cannot carry requests in that
/// direction. "number" identifies the call, sizes are in bytes, and integers are big-endian.
/// <code>
///   request   number (8)   length of the headers (4)   headers   body      without the header kv-method, it is a probe
///   cancel    number (8)
///   answer    number (8)   status code (1)   body, or the error in UTF-8
///   headers   a line "name:value" for each
/// </code>
/// </summary>
internal static class CallFrames
{
    /// <summary>
    /// The maximum size of a call's headers, the same as in HTTP requests. The sender's introduction
    /// (<see cref="IPeerGate"/>) takes a few kilobytes.
    /// </summary>
    public const int HeadersBytesMax = 128 * 1024;

    public const int AnswerHeadBytes = NumberBytes + 1;

    private const int NumberBytes = sizeof(long);
    private const int RequestHeadBytes = NumberBytes + sizeof(int);

    /// <summary>When the queue is full, calls wait, up to their timeouts.</summary>
    private const int QueuedMax = 16;

    public static Channel<byte[]> NewQueue() => Channel.CreateBounded<byte[]>(QueuedMax);

    /// <summary>
    /// Writes the queued frames until cancelled or a write fails. A failure is not thrown, because the stream's reader
    /// sees it too.
    /// </summary>
    public static async Task WriteAllAsync(Channel<byte[]> queue, Stream stream, CancellationToken cancellationToken)
    {
        try
        {
            await foreach (var frame in queue.Reader.ReadAllAsync(cancellationToken))
                await stream.WriteAsync(frame, cancellationToken);
        }
        catch (Exception over) when (over is OperationCanceledException or IOException or ObjectDisposedException)
        {
            // The connection has ended.
        }
        finally
        {
            queue.Writer.Complete();
        }
    }

    public static byte[] Headers(Metadata headers)
    {
        var text = TextOf(headers);
        var framed = PeerFrames.Allocate(text.Length);
        text.CopyTo(framed, PeerFrames.HeadBytes);
        return framed;
    }

    public static Func<string, string?> ReadHeaders(ReadOnlySpan<byte> text)
    {
        var headers = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var line in Encoding.Latin1.GetString(text).Split('\n'))
        {
            if (line.Split(':', 2) is [var name, var value])
                headers.TryAdd(name, value);
        }

        return headers.GetValueOrDefault;
    }

    public static byte[] Request(long number, Metadata headers, ReadOnlySpan<byte> body)
    {
        var text = TextOf(headers);
        var framed = Begin(number, RequestHeadBytes + text.Length + body.Length, out var rest);
        BinaryPrimitives.WriteInt32BigEndian(rest, text.Length);
        text.CopyTo(rest[sizeof(int)..]);
        body.CopyTo(rest[(sizeof(int) + text.Length)..]);
        return framed;
    }

    public static byte[] Cancel(long number) => Begin(number, NumberBytes, out _);

    /// <summary>The headers are null if the frame cancels a call.</summary>
    public static (long Number, Func<string, string?>? Header, byte[] Body) ReadRequest(ReadOnlySpan<byte> frame)
    {
        if (frame.Length == NumberBytes)
            return (BinaryPrimitives.ReadInt64BigEndian(frame), null, []);
        var length = frame.Length < RequestHeadBytes ? -1 : BinaryPrimitives.ReadInt32BigEndian(frame[NumberBytes..]);
        if (length is < 0 or > HeadersBytesMax || length > frame.Length - RequestHeadBytes)
            throw Malformed();
        var number = BinaryPrimitives.ReadInt64BigEndian(frame);
        var header = ReadHeaders(frame.Slice(RequestHeadBytes, length));
        return (number, header, frame[(RequestHeadBytes + length)..].ToArray());
    }

    public static byte[] Answer(long number, ReadOnlySpan<byte> body) => Answer(number, StatusCode.OK, body);

    public static byte[] Refusal(long number, in GrpcStatus why) =>
        Answer(number, why.Code, Encoding.UTF8.GetBytes(why.Message));

    public static (long Number, GrpcStatus Status, byte[] Body) ReadAnswer(ReadOnlySpan<byte> frame)
    {
        if (frame.Length < AnswerHeadBytes)
            throw Malformed();
        var number = BinaryPrimitives.ReadInt64BigEndian(frame);
        return frame[NumberBytes] == (byte)StatusCode.OK
            ? (number, GrpcStatus.OK, frame[AnswerHeadBytes..].ToArray())
            : (number, PeerGoAway.Decode(frame[NumberBytes..]), []);
    }

    private static byte[] Answer(long number, StatusCode code, ReadOnlySpan<byte> body)
    {
        var framed = Begin(number, AnswerHeadBytes + body.Length, out var rest);
        rest[0] = (byte)code;
        body.CopyTo(rest[1..]);
        return framed;
    }

    private static byte[] Begin(long number, int length, out Span<byte> rest)
    {
        var framed = PeerFrames.Allocate(length);
        BinaryPrimitives.WriteInt64BigEndian(framed.AsSpan(PeerFrames.HeadBytes), number);
        rest = framed.AsSpan(PeerFrames.HeadBytes + NumberBytes);
        return framed;
    }

    private static byte[] TextOf(Metadata headers) =>
        Encoding.Latin1.GetBytes(string.Concat(headers.Select(static header => $"{header.Key}:{header.Value}\n")));

    private static GrpcException Malformed() => new(StatusCode.Internal, "malformed frame of a call");
}
