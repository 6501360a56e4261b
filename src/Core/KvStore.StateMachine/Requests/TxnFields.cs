using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>
/// An <c>etcdserverpb.TxnRequest</c>, read without copying; see <see cref="PutFields"/>. Its lists are iterated over,
/// never copied.
/// </summary>
public readonly ref struct TxnFields
{
    private const int CompareField = 1;
    private const int SuccessField = 2;
    private const int FailureField = 3;

    private readonly ReadOnlySpan<byte> _encoded;

    private TxnFields(ReadOnlySpan<byte> encoded, int compares, int successes, int failures)
    {
        _encoded = encoded;
        CompareCount = compares;
        SuccessCount = successes;
        FailureCount = failures;
    }

    public int CompareCount { get; }

    public int SuccessCount { get; }

    public int FailureCount { get; }

    /// <summary>The encoded <c>Compare</c> messages.</summary>
    public FieldCursor Compares => new(_encoded, CompareField);

    /// <summary>The encoded <c>RequestOp</c> messages of the branch that runs if every compare is true.</summary>
    public FieldCursor Success => new(_encoded, SuccessField);

    /// <summary>The encoded <c>RequestOp</c> messages of the branch that runs if a compare is false.</summary>
    public FieldCursor Failure => new(_encoded, FailureField);

    /// <summary>False if the bytes are not a valid message. Does not check the messages in the lists.</summary>
    public static bool TryRead(ReadOnlySpan<byte> encoded, out TxnFields txn)
    {
        txn = default;
        int compares = 0,
            successes = 0,
            failures = 0;
        var rest = encoded;
        while (!rest.IsEmpty)
        {
            if (!Wire.TryReadField(ref rest, out var field, out var type, out _, out _))
                return false;
            switch ((field, type))
            {
                case (CompareField, Wire.WireType.LengthDelimited):
                    compares++;
                    break;
                case (SuccessField, Wire.WireType.LengthDelimited):
                    successes++;
                    break;
                case (FailureField, Wire.WireType.LengthDelimited):
                    failures++;
                    break;
                default:
                    break;
            }
        }

        txn = new TxnFields(encoded, compares, successes, failures);
        return true;
    }

    internal FieldCursor Branch(bool succeeded) => succeeded ? Success : Failure;
}

/// <summary>
/// An <c>etcdserverpb.RequestOp</c>, read without copying; see <see cref="PutFields"/>. The last field of the oneof
/// counts.
/// </summary>
public readonly ref struct OpFields
{
    public OpKind Kind { get; init; }

    public ReadOnlySpan<byte> Request { get; init; }

    public static bool TryRead(ReadOnlySpan<byte> encoded, out OpFields op)
    {
        var kind = OpKind.None;
        ReadOnlySpan<byte> request = default;
        op = default;
        while (!encoded.IsEmpty)
        {
            if (!Wire.TryReadField(ref encoded, out var field, out var type, out _, out var bytes))
                return false;
            if (field is < (int)OpKind.Range or > (int)OpKind.Txn || type != Wire.WireType.LengthDelimited)
                continue;
            kind = (OpKind)field;
            request = bytes;
        }

        op = new OpFields { Kind = kind, Request = request };
        return true;
    }
}

/// <summary>
/// The field of the <c>RequestOp</c> oneof that is set. The numbers are its field numbers, which <c>ResponseOp</c> also
/// uses.
/// </summary>
public enum OpKind
{
    /// <summary>No field is set. etcd returns "key not found".</summary>
    None = 0,
    Range = 1,
    Put = 2,
    DeleteRange = 3,
    Txn = 4,
}
