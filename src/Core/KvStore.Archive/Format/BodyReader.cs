using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>Reads the fields of a protobuf message in a frame's body. Errors name the object.</summary>
internal struct BodyReader(string source, ReadOnlyMemory<byte> message)
{
    /// <summary>
    /// Readers skip unknown fields from this number on, so a later release may use them for data that a restore does
    /// not need.
    /// </summary>
    public const int FirstNoteField = 16;

    private ReadOnlyMemory<byte> _rest = message;

    public int Field { get; private set; }

    public long Number { get; private set; }

    public ReadOnlyMemory<byte> Bytes { get; private set; }

    public readonly BodyReader Nested => new(source, Bytes);

    public bool MoveNext() => MoveNext(lastKnown: FirstNoteField - 1);

    /// <summary>Moves to the next field, skipping those numbered above <paramref name="lastKnown"/>.</summary>
    public bool MoveNext(int lastKnown)
    {
        while (!_rest.IsEmpty)
        {
            var rest = _rest.Span;
            if (!Wire.TryReadField(ref rest, out var field, out _, out var number, out var bytes))
                throw Invalid("a field cannot be decoded");
            var end = _rest.Length - rest.Length;
            Field = field;
            Number = (long)number;
            Bytes = _rest[(end - bytes.Length)..end];
            _rest = _rest[end..];
            if (field <= lastKnown)
                return true;
        }

        return false;
    }

    public readonly ArchiveException Invalid(string how) => ArchiveException.Damaged(source, how);

    public readonly ArchiveException Unknown() =>
        new($"{source} has data of a kind that this release does not know; use a newer release");
}
