namespace KvStore.Primitives;

/// <summary>
/// A valid protobuf message, whose fields are read without generated code and without copies. If a field occurs twice,
/// the last value counts. Each look-up walks the whole message, so the paths of requests use <see cref="Wire"/> itself.
/// </summary>
public readonly ref struct WireMessage
{
    private readonly ReadOnlySpan<byte> _encoded;

    private WireMessage(ReadOnlySpan<byte> encoded) => _encoded = encoded;

    /// <summary>False if the bytes are not a sequence of valid fields.</summary>
    public static bool TryRead(ReadOnlySpan<byte> encoded, out WireMessage message)
    {
        message = new WireMessage(encoded);
        while (!encoded.IsEmpty)
        {
            if (!Wire.TryReadField(ref encoded, out _, out _, out _, out _))
                return false;
        }

        return true;
    }

    /// <summary>Returns zero if the field is missing.</summary>
    public ulong Number(int field) => Last(field).Number;

    /// <summary>Returns an empty span if the field is missing.</summary>
    public ReadOnlySpan<byte> Bytes(int field) => Last(field).Bytes;

    public List<ulong> Numbers(int field)
    {
        var found = new List<ulong>();
        for (var fields = Fields(); fields.MoveNext(); )
        {
            if (fields.Field == field)
                found.Add(fields.Number);
        }

        return found;
    }

    public Cursor Fields() => new(_encoded);

    private Cursor Last(int field)
    {
        Cursor found = default;
        for (var fields = Fields(); fields.MoveNext(); )
        {
            if (fields.Field == field)
                found = fields;
        }

        return found;
    }

    public ref struct Cursor(ReadOnlySpan<byte> encoded)
    {
        private ReadOnlySpan<byte> _rest = encoded;

        public int Field { get; private set; }

        public ulong Number { get; private set; }

        public ReadOnlySpan<byte> Bytes { get; private set; }

        public bool MoveNext()
        {
            var rest = _rest;
            if (rest.IsEmpty || !Wire.TryReadField(ref rest, out var field, out _, out var number, out var bytes))
                return false;
            _rest = rest;
            Field = field;
            Number = number;
            Bytes = bytes;
            return true;
        }
    }
}
