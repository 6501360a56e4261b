using System.Buffers;
using Google.Protobuf;
using Grpc.Core;

namespace KvStore.Grpc.Client;

/// <summary>
/// An encoded message to send, or one that has arrived. A received message is in shared memory, which is released when
/// the message is disposed. Dispose it only once, because the object is used for the next message.
/// </summary>
internal sealed class EncodedMessage(ReadOnlyMemory<byte> bytes) : IDisposable
{
    [ThreadStatic]
    private static EncodedMessage? _spare;

    private IMessage? _typed;
    private byte[]? _rented;

    /// <summary>A request that is encoded only when sent, directly into Grpc.Net.Client's buffer.</summary>
    public EncodedMessage(IMessage typed)
        : this(ReadOnlyMemory<byte>.Empty) => _typed = typed;

    public ReadOnlyMemory<byte> Bytes { get; private set; } = bytes;

    public int Length => _typed?.CalculateSize() ?? Bytes.Length;

    /// <summary>
    /// Encodes the request now. Needed before any wait, because the caller may change its message once the call has
    /// returned a task.
    /// </summary>
    public void Encode()
    {
        if (_typed is not null)
        {
            Bytes = _typed.ToByteArray();
            _typed = null;
        }
    }

    /// <summary>
    /// Encodes and decodes a channel's messages. It checks the length itself, because Grpc.Net.Client's error omits the
    /// length, unlike that of etcd's client.
    /// </summary>
    public static Marshaller<EncodedMessage> Marshaller(int receiveBytesMax) =>
        Marshallers.Create(
            static (EncodedMessage message, SerializationContext context) =>
            {
                context.SetPayloadLength(message.Length);
                if (message._typed is { } typed)
                    typed.WriteTo(context.GetBufferWriter());
                else
                    context.GetBufferWriter().Write(message.Bytes.Span);
                context.Complete();
            },
            context => Read(context, receiveBytesMax)
        );

    public void Dispose()
    {
        if (_rented is null)
            return;
        ArrayPool<byte>.Shared.Return(_rented);
        Bytes = default;
        _rented = null;
        _spare = this;
    }

    private static EncodedMessage Read(DeserializationContext context, int receiveBytesMax)
    {
        var length = context.PayloadLength;
        if (length > receiveBytesMax)
            throw new GrpcException(
                GrpcTexts.TooLarge(length, receiveBytesMax),
                inner: new InvalidDataException("the answer exceeds ReceiveBytesMax")
            );
        var rented = ArrayPool<byte>.Shared.Rent(length);
        context.PayloadAsReadOnlySequence().CopyTo(rented);
        var message = _spare ?? new EncodedMessage(ReadOnlyMemory<byte>.Empty);
        message.Bytes = rented.AsMemory(0, length);
        message._rented = rented;
        _spare = null;
        return message;
    }
}
