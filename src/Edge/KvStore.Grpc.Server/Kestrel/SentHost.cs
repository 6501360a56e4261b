using System.Buffers;
using System.Globalization;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;

namespace KvStore.Grpc.Server;

/// <summary>
/// Makes Kestrel accept any `Host` and `:authority`, as etcd does. Real clients send `:2379`, URLs, lists of addresses
/// and paths of sockets. Kestrel refuses a value that is not a host with a port, but it checks the text that our
/// encoding has made of the header's bytes. So the encoding escapes such a value into a valid host name.
/// </summary>
/// <remarks>
/// An escaped value begins with `~`, and has `~` and two hexadecimal digits for each byte that a name may not contain:
/// `:2379` becomes `~~3A2379`. So read the header with <see cref="Of"/>, not with <see cref="HttpRequest.Host"/>.
/// </remarks>
public static class SentHost
{
    private const char Escape = '~';
    private const int EscapedByteChars = 3;
    private const string HexDigits = "0123456789ABCDEF";

    /// <summary>Kestrel refuses a shorter IPv6 address.</summary>
    private const int Ipv6CharsMin = 3;

    private static readonly SearchValues<byte> _nameBytes = SearchValues.Create(
        "-._0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"u8
    );
    private static readonly SearchValues<byte> _ipv6Bytes = SearchValues.Create(".:0123456789ABCDEFabcdef"u8);
    private static readonly EscapingEncoding _encoding = new();

    /// <summary>The Host header as the client sent it, one character per byte; empty if missing.</summary>
    public static string Of(HttpRequest request)
    {
        var value = request.Headers.Host.ToString();
        if (!value.StartsWith(Escape))
            return value;
        var sent = new StringBuilder(value.Length);
        for (var rest = value.AsSpan(1); !rest.IsEmpty; )
        {
            if (
                rest is [Escape, _, _, ..]
                && byte.TryParse(rest[1..EscapedByteChars], NumberStyles.AllowHexSpecifier, null, out var escaped)
            )
            {
                sent.Append((char)escaped);
                rest = rest[EscapedByteChars..];
            }
            else
            {
                sent.Append(rest[0]);
                rest = rest[1..];
            }
        }

        return sent.ToString();
    }

    /// <summary>The escaping encoding for `Host` and `:authority`; null for other headers.</summary>
    internal static Encoding? EncodingFor(string header) =>
        header == ":authority" || header.Equals(HeaderNames.Host, StringComparison.OrdinalIgnoreCase)
            ? _encoding
            : null;

    /// <summary>
    /// Whether Kestrel accepts the value as it is: a name or an IPv6 address, with or without a port.
    /// </summary>
    private static bool IsOrdinary(ReadOnlySpan<byte> value)
    {
        int hostBytes;
        if (value is [(byte)'[', .. var inside])
        {
            var addressBytes = inside.IndexOfAnyExcept(_ipv6Bytes);
            if (addressBytes < Ipv6CharsMin || inside[addressBytes] != ']')
                return false;
            hostBytes = addressBytes + "[]".Length;
        }
        else
        {
            hostBytes = value.IndexOfAnyExcept(_nameBytes);
        }

        if (hostBytes < 0 || hostBytes == value.Length)
            return true;
        return hostBytes > 0
            && value[hostBytes..] is [(byte)':', .. { IsEmpty: false } port]
            && !port.ContainsAnyExceptInRange((byte)'0', (byte)'9');
    }

    /// <summary>Only decodes, because Kestrel uses it only for requests.</summary>
    private sealed class EscapingEncoding : Encoding
    {
        public override int GetMaxCharCount(int byteCount) => 1 + (byteCount * EscapedByteChars);

        public override int GetCharCount(byte[] bytes, int index, int count)
        {
            var value = bytes.AsSpan(index, count);
            if (IsOrdinary(value))
                return count;
            var chars = 1;
            foreach (var next in value)
                chars += _nameBytes.Contains(next) ? 1 : EscapedByteChars;
            return chars;
        }

        public override int GetChars(byte[] bytes, int byteIndex, int byteCount, char[] chars, int charIndex)
        {
            var value = bytes.AsSpan(byteIndex, byteCount);
            if (IsOrdinary(value))
                return Latin1.GetChars(value, chars.AsSpan(charIndex));
            var at = charIndex;
            chars[at++] = Escape;
            foreach (var next in value)
            {
                if (_nameBytes.Contains(next))
                {
                    chars[at++] = (char)next;
                    continue;
                }

                chars[at++] = Escape;
                chars[at++] = HexDigits[next >> 4];
                chars[at++] = HexDigits[next & 0xf];
            }

            return at - charIndex;
        }

        public override int GetMaxByteCount(int charCount) => throw OnlyDecodes();

        public override int GetByteCount(char[] chars, int index, int count) => throw OnlyDecodes();

        public override int GetBytes(char[] chars, int charIndex, int charCount, byte[] bytes, int byteIndex) =>
            throw OnlyDecodes();

        private static NotSupportedException OnlyDecodes() => new("this encoding only decodes");
    }
}
