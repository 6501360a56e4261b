using Google.Protobuf;

namespace KvStore.Client;

/// <summary>
/// The bytes of a key or a value. Strings are converted to UTF-8, and arrays are copied. Two values are equal if their
/// bytes are equal.
/// </summary>
public readonly struct KvBytes : IEquatable<KvBytes>
{
    private readonly ByteString? _bytes;

    /// <summary>Uses immutable bytes without copying them.</summary>
    public KvBytes(ByteString bytes) => _bytes = bytes;

    /// <summary>An empty value.</summary>
    public static KvBytes Empty => default;

    /// <summary>The number of bytes.</summary>
    public int Length => ToByteString().Length;

    /// <summary>True if there are no bytes.</summary>
    public bool IsEmpty => Length == 0;

    /// <summary>The bytes, without a copy.</summary>
    public ReadOnlyMemory<byte> Memory => ToByteString().Memory;

    /// <summary>The bytes, without a copy.</summary>
    public ReadOnlySpan<byte> Span => ToByteString().Span;

    /// <summary>Encodes text as UTF-8.</summary>
    public static implicit operator KvBytes(string text) => FromText(text);

    /// <summary>Copies the bytes.</summary>
    public static implicit operator KvBytes(byte[] bytes) => FromBytes(bytes);

    /// <summary>Copies the bytes.</summary>
    public static implicit operator KvBytes(ReadOnlyMemory<byte> bytes) => FromBytes(bytes.Span);

    /// <summary>Uses immutable bytes without copying them.</summary>
    public static implicit operator KvBytes(ByteString bytes) => new(bytes);

    /// <summary>Compares the bytes.</summary>
    public static bool operator ==(KvBytes left, KvBytes right) => left.Equals(right);

    /// <summary>Compares the bytes.</summary>
    public static bool operator !=(KvBytes left, KvBytes right) => !left.Equals(right);

    /// <summary>Encodes text as UTF-8.</summary>
    public static KvBytes FromText(string text) => new(ByteString.CopyFromUtf8(text));

    /// <summary>Copies the bytes.</summary>
    public static KvBytes FromBytes(ReadOnlySpan<byte> bytes) => new(ByteString.CopyFrom(bytes));

    /// <summary>The bytes as a <see cref="ByteString"/>, without a copy.</summary>
    public ByteString ToByteString() => _bytes ?? ByteString.Empty;

    /// <summary>A copy of the bytes.</summary>
    public byte[] ToArray() => ToByteString().ToByteArray();

    /// <summary>Decodes the bytes as UTF-8. Invalid bytes become U+FFFD.</summary>
    public override string ToString() => ToByteString().ToStringUtf8();

    /// <inheritdoc />
    public bool Equals(KvBytes other) => ToByteString().Equals(other.ToByteString());

    /// <inheritdoc />
    public override bool Equals(object? obj) => obj is KvBytes other && Equals(other);

    /// <inheritdoc />
    public override int GetHashCode() => ToByteString().GetHashCode();
}
