using System.Text;
using KvStore.Grpc;

namespace KvStore.PeerTransport;

/// <summary>
/// The reason why a receiver ends a stream, sent back to the sender as one message: the status code in one byte, then
/// the text in UTF-8. With the code OK it does not end the stream, but requests a call-back (<see cref="CallBacks"/>).
/// </summary>
internal static class PeerGoAway
{
    /// <summary>Enough for a status code and a sentence.</summary>
    public const int BytesMax = 4096;

    /// <summary>The encoded message, including the frame's prefix.</summary>
    public static byte[] Encode(in GrpcStatus status)
    {
        var text = Encoding.UTF8.GetBytes(status.Message);
        var framed = PeerFrames.Allocate(1 + text.Length);
        framed[PeerFrames.HeadBytes] = (byte)status.Code;
        text.CopyTo(framed, PeerFrames.HeadBytes + 1);
        return framed;
    }

    public static GrpcStatus Decode(ReadOnlySpan<byte> message) =>
        message.IsEmpty
            ? new GrpcStatus(StatusCode.Unavailable, "the peer closed the stream")
            : new GrpcStatus((StatusCode)message[0], Encoding.UTF8.GetString(message[1..]));
}
