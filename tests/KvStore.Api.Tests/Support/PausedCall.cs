using System.Buffers.Binary;
using Google.Protobuf;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// A call on a connection of its own, whose client takes only the first 64 KiB of the answer until it is told to go on.
/// </summary>
internal sealed class PausedCall(Http2Wire wire) : IDisposable
{
    private const int Stream = 1;
    private const int PrefixBytes = 5;

    private readonly List<byte> _received = [];

    /// <summary>The length that the first message announces.</summary>
    public int MessageBytes => BinaryPrimitives.ReadInt32BigEndian([.. _received[1..PrefixBytes]]);

    /// <summary>Returns when the answer has begun.</summary>
    public static async Task<PausedCall> BeginAsync(ApiHost host, string method, IMessage request)
    {
        var wire = await Http2Wire.ConnectAsync(host.Http.BaseAddress!.Port);
        await wire.SendAsync([
            .. Http2Wire.Hello,
            .. Http2Wire.Call(Stream, ApiHost.Path(method), request.ToByteArray()),
        ]);
        var call = new PausedCall(wire);
        call._received.AddRange((await wire.UntilAsync(Http2Frame.Data)).Payload);
        return call;
    }

    /// <summary>
    /// Reads the rest of the response. Returns the first message, or null if the call is reset or ends within that
    /// message.
    /// </summary>
    public async Task<byte[]?> FinishAsync()
    {
        await wire.SendAsync(Http2Wire.Frame(Http2Frame.WindowUpdate, 0, Stream, [0x70, 0, 0, 0]));
        while (await wire.ReadAsync() is { Type: not Http2Frame.ResetStream } frame)
        {
            if (frame.Type == Http2Frame.Data)
                _received.AddRange(frame.Payload);
            else if (frame.Type == Http2Frame.Headers)
                return _received.Count < PrefixBytes + MessageBytes
                    ? null
                    : [.. _received.GetRange(PrefixBytes, MessageBytes)];
        }

        return null;
    }

    public void Dispose() => wire.Dispose();
}
