using System.Buffers;
using System.Buffers.Binary;

namespace KvStore.Grpc.Server;

/// <summary>The nine bytes before every HTTP/2 frame (RFC 9113, section 4.1), without the reserved bit.</summary>
internal readonly record struct FrameHead(int PayloadBytes, byte Type, byte Flags, int Stream)
{
    public const int Bytes = 9;
    public const byte Data = 0;
    public const byte Headers = 1;
    public const byte Priority = 2;
    public const byte Reset = 3;
    public const byte Settings = 4;
    public const byte Ping = 6;
    public const byte GoAway = 7;
    public const byte WindowUpdate = 8;
    public const byte Continuation = 9;

    /// <summary>The flag END_STREAM of DATA and HEADERS, and ACK of PING and SETTINGS.</summary>
    public const byte EndOrAck = 0x1;

    /// <summary>The flag END_HEADERS of HEADERS and CONTINUATION.</summary>
    public const byte EndHeaders = 0x4;

    public bool EndsStream => Type <= Headers && (Flags & EndOrAck) != 0;

    public bool HasHeaders => Type is Headers or Continuation;

    public bool NeedsContinuation => HasHeaders && (Flags & EndHeaders) == 0;

    public bool AsksForPong => Type == Ping && (Flags & EndOrAck) == 0;

    public static FrameHead Read(ReadOnlySpan<byte> head) =>
        new(
            (head[0] << 16) | (head[1] << 8) | head[2],
            head[3],
            head[4],
            BinaryPrimitives.ReadInt32BigEndian(head[5..]) & int.MaxValue
        );

    public void WriteTo(Span<byte> head)
    {
        BinaryPrimitives.WriteInt32BigEndian(head, (PayloadBytes << 8) | Type);
        head[4] = Flags;
        BinaryPrimitives.WriteInt32BigEndian(head[5..], Stream);
    }

    public void WriteTo(IBufferWriter<byte> output)
    {
        WriteTo(output.GetSpan(Bytes));
        output.Advance(Bytes);
    }
}
