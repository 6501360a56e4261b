using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Protocol.Mvcc;

namespace KvStore.Load;

/// <summary>
/// Reads the fields of an encoded answer. Decoding events and lists would copy every value, and cost more than the rest
/// of the load.
/// </summary>
internal static class EncodedFields
{
    public static WireMessage Of(ReadOnlySpan<byte> encoded) =>
        WireMessage.TryRead(encoded, out var message)
            ? message
            : throw new GrpcException(StatusCode.Internal, "the answer is not a valid protobuf message");

    public static long NumberOf(ReadOnlySpan<byte> message, int field) => (long)Of(message).Number(field);

    public static ReadOnlySpan<byte> BytesOf(ReadOnlySpan<byte> message, int field) => Of(message).Bytes(field);
}

/// <summary>An encoded <see cref="KeyValue"/>. An empty message has mod revision 0.</summary>
internal readonly ref struct EncodedPair(ReadOnlySpan<byte> message)
{
    private readonly ReadOnlySpan<byte> _message = message;

    public ReadOnlySpan<byte> Key => EncodedFields.BytesOf(_message, KeyValue.KeyFieldNumber);

    public ReadOnlySpan<byte> Value => EncodedFields.BytesOf(_message, KeyValue.ValueFieldNumber);

    public long ModRevision => EncodedFields.NumberOf(_message, KeyValue.ModRevisionFieldNumber);
}
