using System.Globalization;
using System.Net;

namespace KvStore.Grpc;

/// <summary>
/// Parses a URL like Go's net/url, as far as etcd uses the result. An invalid URL gives Go's error text, which users of
/// etcd know.
/// </summary>
/// <param name="Scheme">In lower case; empty if missing.</param>
/// <param name="Host">With the port, and unescaped.</param>
/// <param name="Path">The path without the query.</param>
internal readonly record struct GoUrl(string Scheme, string Host, string Path)
{
    /// <summary>
    /// ASCII characters besides letters and digits that Go accepts in a host. Most of them never occur in one.
    /// </summary>
    private const string HostPunctuation = "!\"$&'()*+,-.:;<=>[]_~";

    private const string UserPunctuation = "!$%&'()*+,-.:;=@_~";

    /// <summary>Null if Go can parse the URL, else Go's error text.</summary>
    public static string? Parse(string text, out GoUrl url)
    {
        var withoutFragment = text.Split('#', 2)[0];
        return Read(withoutFragment, out url) is { } problem
            ? $"parse {GoQuote.QuoteText(withoutFragment)}: {problem}"
            : null;
    }

    /// <summary>Go's net.SplitHostPort: accepts "host:port" and "[host]:port".</summary>
    public static bool TrySplit(string hostAndPort, out string host, out string port)
    {
        var colon = hostAndPort.LastIndexOf(':');
        host = colon < 0 ? hostAndPort : hostAndPort[..colon];
        port = colon < 0 ? "" : hostAndPort[(colon + 1)..];
        var isLiteral = host is ['[', .., ']'];
        if (isLiteral)
            host = host[1..^1];
        return colon >= 0 && host.AsSpan().IndexOfAny(isLiteral ? "[]" : ":[]") < 0;
    }

    private static string? Read(string text, out GoUrl url)
    {
        url = default;
        if (text.Any(static c => c is < ' ' or '\x7f'))
            return "net/url: invalid control character in URL";
        if (text.StartsWith(':'))
            return "missing protocol scheme";
        var scheme = SchemeOf(text);
        var rest = (scheme.Length == 0 ? text : text[(scheme.Length + 1)..]).Split('?', 2)[0];
        if (scheme.Length == 0 && rest.Split('/', 2)[0].Contains(':', StringComparison.Ordinal))
            return "first path segment in URL cannot contain colon";
        var authority = "";
        var path = rest;
        if (scheme.Length > 0 && rest.StartsWith("//", StringComparison.Ordinal))
        {
            var slash = rest.IndexOf('/', 2);
            authority = slash < 0 ? rest[2..] : rest[2..slash];
            path = slash < 0 ? "" : rest[slash..];
        }

        var at = authority.LastIndexOf('@');
        var host = authority[(at + 1)..];
        var user = authority[..Math.Max(at, 0)];
        var problem = ProblemOfHost(host) ?? ProblemOfUser(user) ?? ProblemOfEscapes(path, isHost: false);
        if (problem is not null)
            return problem;
        url = new GoUrl(scheme, Uri.UnescapeDataString(host), path);
        return null;
    }

    private static string SchemeOf(string text)
    {
        var scheme = text.Contains(':', StringComparison.Ordinal) ? text.Split(':', 2)[0] : "";
        return
            scheme.Length > 0
            && char.IsAsciiLetter(scheme[0])
            && scheme.All(static c => char.IsAsciiLetterOrDigit(c) || c is '+' or '-' or '.')
            ? scheme.ToLowerInvariant()
            : "";
    }

    private static string? ProblemOfUser(string user) =>
        user.All(static c => char.IsAsciiLetterOrDigit(c) || UserPunctuation.Contains(c, StringComparison.Ordinal))
            ? null
            : "net/url: invalid userinfo";

    private static string? ProblemOfHost(string host)
    {
        var isLiteral = host.StartsWith('[');
        if (host.LastIndexOf('[') > 0)
            return "invalid IP-literal";
        if (isLiteral && !host.Contains(']', StringComparison.Ordinal))
            return "missing ']' in host";
        var end = isLiteral ? host.LastIndexOf(']') + 1 : host.LastIndexOf(':');
        var port = end < 0 ? "" : host[end..];
        if (port.Length > 0 && (port[0] != ':' || port.AsSpan(1).ContainsAnyExceptInRange('0', '9')))
            return $"invalid port {GoQuote.QuoteText(port)} after host";
        return ProblemOfEscapes(host, isHost: true)
            ?? (isLiteral ? ProblemOfLiteral(Uri.UnescapeDataString(host[1..(end - 1)])) : null);
    }

    private static string? ProblemOfLiteral(string address)
    {
        if (HostName.IsIpv6(address))
            return null;
        return IPAddress.TryParse(address, out _)
            ? "invalid IP-literal"
            : $"invalid host: ParseAddr({GoQuote.QuoteText(address)}): unable to parse IP";
    }

    /// <summary>
    /// In a host, only characters beyond ASCII may be escaped, and the percent sign before an IPv6 zone.
    /// </summary>
    private static string? ProblemOfEscapes(string text, bool isHost)
    {
        for (var i = 0; i < text.Length; i++)
        {
            if (text[i] == '%')
            {
                var escape = text.AsSpan(i, Math.Min(3, text.Length - i));
                var isValid =
                    byte.TryParse(
                        escape[1..],
                        NumberStyles.AllowHexSpecifier,
                        CultureInfo.InvariantCulture,
                        out var value
                    )
                    && escape.Length == 3;
                if (!isValid || (isHost && value is < 0x80 and not (byte)'%'))
                    return $"invalid URL escape {GoQuote.QuoteText(escape.ToString())}";
                i += 2;
            }
            else if (
                isHost
                && char.IsAscii(text[i])
                && !char.IsAsciiLetterOrDigit(text[i])
                && !HostPunctuation.Contains(text[i], StringComparison.Ordinal)
            )
            {
                return $"invalid character {GoQuote.QuoteText(text[i..(i + 1)])} in host name";
            }
        }

        return null;
    }
}
