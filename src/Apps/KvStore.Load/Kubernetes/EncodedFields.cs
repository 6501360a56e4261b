using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Protocol.Mvcc;

namespace KvStore.Load;

/// <summary>
/// Walks over the fields of an encoded message. Decoding events and lists would copy every value, and cost more than
/// the rest of the load.
/// </summary>
internal ref struct EncodedFields(ReadOnlySpan<byte> message)
{
    private ReadOnlySpan<byte> _rest = message;

    public int Field { get; private set; }

    public long Number { get; private set; }

    public ReadOnlySpan<byte> Bytes { get; private set; }

    /// <summary>The value of a numeric field; 0 if it is absent.</summary>
    public static long NumberOf(ReadOnlySpan<byte> message, int field)
    {
        for (var fields = new EncodedFields(message); fields.MoveNext(); )
        {
            if (fields.Field == field)
                return fields.Number;
        }

        return 0;
    }

    /// <summary>The bytes of a field; empty if it is absent.</summary>
    public static ReadOnlySpan<byte> BytesOf(ReadOnlySpan<byte> message, int field)
    {
        for (var fields = new EncodedFields(message); fields.MoveNext(); )
        {
            if (fields.Field == field)
                return fields.Bytes;
        }

        return default;
    }

    public bool MoveNext()
    {
        if (_rest.IsEmpty)
            return false;
        var rest = _rest;
        if (!Wire.TryReadField(ref rest, out var field, out _, out var number, out var bytes))
            throw new GrpcException(StatusCode.Internal, "the answer is not a valid protobuf message");
        _rest = rest;
        Field = field;
        Number = (long)number;
        Bytes = bytes;
        return true;
    }
}

/// <summary>An encoded <see cref="KeyValue"/>. An empty message has mod revision 0.</summary>
internal readonly ref struct EncodedPair(ReadOnlySpan<byte> message)
{
    private readonly ReadOnlySpan<byte> _message = message;

    public ReadOnlySpan<byte> Key => EncodedFields.BytesOf(_message, KeyValue.KeyFieldNumber);

    public ReadOnlySpan<byte> Value => EncodedFields.BytesOf(_message, KeyValue.ValueFieldNumber);

    public long ModRevision => EncodedFields.NumberOf(_message, KeyValue.ModRevisionFieldNumber);
}
