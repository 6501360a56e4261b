using System.Buffers;
using System.Globalization;
using System.Text;

namespace KvStore.Grpc.Server;

/// <summary>
/// Follows the requests of an HTTP/1 connection, and corrects what Go's server accepts and Kestrel refuses. No
/// correction changes where a request ends. It checks nothing; Kestrel does. One caller at a time.
/// <list type="bullet">
/// <item>A POST or PUT of HTTP/1.0 without a length gets the length 0.</item>
/// <item>A second Content-Length with the same value is renamed.</item>
/// <item>Bytes beyond ASCII in the target are percent-encoded.</item>
/// <item>The host of an absolute target moves into the Host header, where any value is accepted.</item>
/// </list>
/// </summary>
/// <remarks>
/// It stops for good at a chunked body, which saves a second parser for chunks, and at an upgrade.
/// </remarks>
internal sealed class RequestHeads
{
    private const byte AsciiMax = 0x7f;

    private Part _next = Part.RequestLine;
    private long _bodyBytes;

    // State of the request being scanned.
    private bool _needsLength;
    private bool _hasLength;
    private bool _hasHostInTarget;
    private bool _isLastToFollow;

    private enum Part
    {
        RequestLine,
        Header,
        Body,
        Unknown,
    }

    /// <summary>
    /// Scans up to the first line that needs a correction, or else up to a line that is not complete.
    /// </summary>
    /// <param name="bytes">The input after everything that the last call scanned or replaced.</param>
    /// <param name="unchanged">The number of bytes before the line where the scan stopped.</param>
    public (long LineBytes, byte[] Replacement)? Scan(in ReadOnlySequence<byte> bytes, out long unchanged)
    {
        var reader = new SequenceReader<byte>(bytes);
        while (_next != Part.Unknown && !reader.End)
        {
            if (_next == Part.Body)
            {
                SkipBody(ref reader);
                continue;
            }

            unchanged = reader.Consumed;
            if (!reader.TryReadTo(out ReadOnlySpan<byte> line, (byte)'\n'))
                return null;
            if (line is [.. var text, (byte)'\r'])
                line = text;
            if ((_next == Part.RequestLine ? OnRequestLine(line) : OnHeader(line)) is { } replacement)
                return (reader.Consumed - unchanged, replacement);
        }

        unchanged = bytes.Length;
        return null;
    }

    private void SkipBody(ref SequenceReader<byte> reader)
    {
        var skipped = Math.Min(_bodyBytes, reader.Remaining);
        reader.Advance(skipped);
        _bodyBytes -= skipped;
        if (_bodyBytes == 0)
            _next = Part.RequestLine;
    }

    private byte[]? OnRequestLine(ReadOnlySpan<byte> line)
    {
        // Empty lines may come before a request (RFC 9112, section 2.2).
        line = line.TrimStart((byte)'\r');
        if (line.IsEmpty)
            return null;
        _next = Part.Header;
        _needsLength = line.EndsWith(" HTTP/1.0"u8) && (line.StartsWith("POST "u8) || line.StartsWith("PUT "u8));
        _hasLength = false;
        var target = line[(line.IndexOf((byte)' ') + 1)..];
        var schemeBytes = SchemeBytes(target);
        var hostBytes = schemeBytes == 0 ? -1 : target[schemeBytes..].IndexOfAny("/? "u8);
        _hasHostInTarget = hostBytes >= 0;
        if (!_hasHostInTarget)
            return Ascii.IsValid(line) ? null : [.. PercentEncoded(line), .. "\r\n"u8];

        var method = line[..^target.Length];
        var userAndHost = target.Slice(schemeBytes, hostBytes);
        var host = userAndHost[(userAndHost.LastIndexOf((byte)'@') + 1)..];
        var rest = target[(schemeBytes + hostBytes)..];
        var root = rest[0] == '/' ? [] : "/"u8;
        return [.. method, .. root, .. PercentEncoded(rest), .. "\r\nHost: "u8, .. host, .. "\r\n"u8];
    }

    private byte[]? OnHeader(ReadOnlySpan<byte> line)
    {
        if (line.IsEmpty)
        {
            _next = _isLastToFollow ? Part.Unknown : Part.Body;
            return _needsLength && !_hasLength ? "Content-Length: 0\r\n\r\n"u8.ToArray() : null;
        }

        var colon = line.IndexOf((byte)':');
        if (colon < 0)
            return null;
        var name = line[..colon];
        var value = line[(colon + 1)..].Trim(" \t"u8);
        if (Ascii.EqualsIgnoreCase(name, "Content-Length"u8))
            return OnLength(value) ? Renamed(line) : null;
        if (Ascii.EqualsIgnoreCase(name, "Transfer-Encoding"u8))
            _next = Part.Unknown;
        // An upgrade to HTTP/2 is never granted.
        if (Ascii.EqualsIgnoreCase(name, "Upgrade"u8) && !value.SequenceEqual("h2c"u8))
            _isLastToFollow = true;
        return _hasHostInTarget && Ascii.EqualsIgnoreCase(name, "Host"u8) ? Renamed(line) : null;
    }

    /// <summary>Records a Content-Length. True if it repeats an earlier one with the same value.</summary>
    private bool OnLength(ReadOnlySpan<byte> value)
    {
        if (!long.TryParse(value, NumberStyles.None, null, out var length) || (_hasLength && length != _bodyBytes))
        {
            _next = Part.Unknown;
            return false;
        }

        var isRepeated = _hasLength;
        _hasLength = true;
        _bodyBytes = length;
        return isRepeated;
    }

    /// <summary>The length of `http://` or `https://` at the start of a target; 0 if it has neither.</summary>
    private static int SchemeBytes(ReadOnlySpan<byte> target)
    {
        var end = target.IndexOf("://"u8);
        var scheme = target[..Math.Max(end, 0)];
        var isHttp = Ascii.EqualsIgnoreCase(scheme, "http"u8) || Ascii.EqualsIgnoreCase(scheme, "https"u8);
        return isHttp ? end + "://".Length : 0;
    }

    /// <summary>Renames a header, so that it has no effect but still counts for Kestrel's limits.</summary>
    private static byte[] Renamed(ReadOnlySpan<byte> line) => [.. "Ignored-"u8, .. line, .. "\r\n"u8];

    private static byte[] PercentEncoded(ReadOnlySpan<byte> text)
    {
        var encoded = new StringBuilder();
        foreach (var next in text)
        {
            if (next <= AsciiMax)
                encoded.Append((char)next);
            else
                encoded.Append(CultureInfo.InvariantCulture, $"%{next:X2}");
        }

        return Encoding.ASCII.GetBytes(encoded.ToString());
    }
}
