using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>Iterates over one repeated message field of an encoded message, which must be valid.</summary>
public ref struct FieldCursor
{
    private readonly int _field;
    private ReadOnlySpan<byte> _rest;

    internal FieldCursor(ReadOnlySpan<byte> encoded, int field)
    {
        _rest = encoded;
        _field = field;
        Current = default;
    }

    public ReadOnlySpan<byte> Current { get; private set; }

    public bool MoveNext()
    {
        var rest = _rest;
        while (!rest.IsEmpty && Wire.TryReadField(ref rest, out var field, out var type, out _, out var bytes))
        {
            if (field != _field || type != Wire.WireType.LengthDelimited)
                continue;
            _rest = rest;
            Current = bytes;
            return true;
        }

        return false;
    }

    public readonly FieldCursor GetEnumerator() => this;
}
