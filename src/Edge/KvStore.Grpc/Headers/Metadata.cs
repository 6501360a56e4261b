using System.Buffers;
using System.Collections;
using System.Text;

namespace KvStore.Grpc;

/// <summary>
/// Headers or trailers of a call, in order. Names are in lower case and may occur several times. Not thread-safe.
/// </summary>
public sealed class Metadata : IEnumerable<KeyValuePair<string, string>>
{
    private readonly List<KeyValuePair<string, string>> _entries = [];

    /// <summary>Shared and read-only.</summary>
    public static Metadata Empty { get; } = new();

    public int Count => _entries.Count;

    /// <summary>
    /// Adds a text value. It must be printable ASCII; checking it here gives a better error than the transport would.
    /// </summary>
    public void Add(string name, string value)
    {
        if (!IsName(name))
            throw new ArgumentException($"invalid metadata name: {GoQuote.Quote(name)}", nameof(name));
        if (ReferenceEquals(this, Empty))
            throw new InvalidOperationException("Metadata.Empty cannot be changed");
        if (!IsPrintable(value))
            throw new ArgumentException($"the value of {name} is not printable ASCII", nameof(value));
        AddReceived(name, value);
    }

    /// <summary>Adds bytes under a name that ends with `-bin`.</summary>
    public void AddBinary(string name, ReadOnlySpan<byte> value)
    {
        if (!name.EndsWith(GrpcHeaders.BinarySuffix, StringComparison.OrdinalIgnoreCase))
            throw new ArgumentException("a binary value needs a name that ends with -bin", nameof(name));
        Add(name, BinaryMetadata.Encode(value));
    }

    /// <summary>The first value with that name, or null.</summary>
    public string? this[string name]
    {
        get
        {
            foreach (var entry in _entries)
            {
                if (entry.Key.Equals(name, StringComparison.OrdinalIgnoreCase))
                    return entry.Value;
            }

            return null;
        }
    }

    public IEnumerator<KeyValuePair<string, string>> GetEnumerator() => _entries.GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    internal void AddReceived(string name, string value) => _entries.Add(new(name.ToLowerInvariant(), value));

    private static bool IsName(string name) =>
        name.Length > 0
        && !GrpcHeaders.IsReserved(name)
        && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.');

    private static bool IsPrintable(string value) => value.All(c => c is >= ' ' and <= '~');
}

/// <summary>Values of `-bin` headers. They are base64, written without padding and read with or without it.</summary>
public static class BinaryMetadata
{
    private static readonly SearchValues<char> _alphabet = SearchValues.Create(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
    );

    /// <summary>The position at which Go's decoder fails; -1 if the value is valid.</summary>
    public static int FaultIn(string value)
    {
        var text = value.AsSpan();
        if (text.Length % 4 == 0 && text.EndsWith("="))
            text = text[..^(text.EndsWith("==") ? 2 : 1)];
        var fault = text.IndexOfAnyExcept(_alphabet);
        return fault < 0 && text.Length % 4 == 1 ? text.Length - 1 : fault;
    }

    public static string Encode(ReadOnlySpan<byte> value) => Convert.ToBase64String(value).TrimEnd('=');

    public static bool TryDecode(string value, out byte[] bytes)
    {
        var padded = value.Length % 4 == 0 ? value : value.PadRight(value.Length + 4 - value.Length % 4, '=');
        bytes = new byte[padded.Length / 4 * 3];
        if (!Convert.TryFromBase64String(padded, bytes, out var count))
            return false;
        Array.Resize(ref bytes, count);
        return true;
    }
}

/// <summary>
/// Decodes text from header values. The server passes them on with one character per byte (Latin-1). So a value that is
/// not UTF-8 neither breaks the connection nor changes. Code that needs text decodes the value here and gets false if
/// it is invalid (Ada Logics 2022: invalid
/// UTF-8 in `client-api-version`).
/// </summary>
public static class MetadataText
{
    private static readonly UTF8Encoding _strictUtf8 = new(
        encoderShouldEmitUTF8Identifier: false,
        throwOnInvalidBytes: true
    );

    public static bool TryDecode(string latin1, out string text)
    {
        text = latin1;
        if (Ascii.IsValid(latin1))
            return true;
        var bytes = new byte[latin1.Length];
        for (var i = 0; i < latin1.Length; i++)
        {
            if (latin1[i] > 0xFF)
                return true; // already decoded
            bytes[i] = (byte)latin1[i];
        }

        if (!System.Text.Unicode.Utf8.IsValid(bytes))
            return false;
        text = _strictUtf8.GetString(bytes);
        return true;
    }
}
