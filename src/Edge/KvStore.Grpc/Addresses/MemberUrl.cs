using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Text;

namespace KvStore.Grpc;

/// <summary>
/// A member's URL, with etcd's rules (types.NewURLs) and error texts: http or https with a host and a port, or unix or
/// unixs with the path of a socket. All URLs of members are checked here, from flags, requests, peers and stored data.
/// etcd also accepts some URLs that other members can never connect to, such as `http://:2380`. They are refused here.
/// </summary>
/// <param name="Text">The URL in etcd's spelling: the scheme in lower case, the host in ASCII.</param>
/// <param name="Scheme">In lower case.</param>
/// <param name="Host">Without brackets; for a socket its path.</param>
/// <param name="Port">0 for a socket.</param>
internal sealed record MemberUrl(string Text, string Scheme, string Host, int Port)
{
    /// <summary>Linux's maximum length for the path of a socket.</summary>
    private const int SocketPathBytesMax = 107;

    public bool IsTls => Scheme is "https" or "unixs";

    public bool IsSocket => Scheme is "unix" or "unixs";

    /// <summary>Reads a URL that other members connect to.</summary>
    public static bool TryRead(
        string text,
        [NotNullWhen(true)] out MemberUrl? url,
        [NotNullWhen(false)] out string? problem
    )
    {
        problem = Read(text.Trim(), out url);
        return problem is null;
    }

    /// <summary>
    /// Reads a URL on which a member listens or which it advertises, and to which it does not connect itself. The host
    /// may be empty and the port 0.
    /// </summary>
    /// <param name="text">The URL.</param>
    /// <param name="url">Null if the URL is invalid.</param>
    /// <param name="problem">Why the URL is invalid, or why other members cannot connect to it.</param>
    public static bool TryReadOwn(string text, [NotNullWhen(true)] out MemberUrl? url, out string? problem)
    {
        problem = Read(text.Trim(), out url);
        return url is not null;
    }

    /// <summary>Removes a trailing slash, which people often type. etcd would treat it as a path.</summary>
    public static string WithoutSlash(string text) =>
        text.TrimEnd('/') is var trimmed && trimmed.EndsWith(':') ? text : trimmed;

    private static string? Read(string text, out MemberUrl? url)
    {
        url = null;
        if (text.Split(':', 2) is [var word, var path] && word.ToLowerInvariant() is "unix" or "unixs")
            return ReadSocket(text, word.ToLowerInvariant(), path, out url);
        if (GoUrl.Parse(text, out var parts) is { } refusal)
            return refusal;
        if (parts.Scheme is not ("http" or "https"))
            return $"URL scheme must be http, https, unix, or unixs: {text}";

        var form = $"URL address does not have the form \"host:port\": {text}";
        var isSplit = GoUrl.TrySplit(parts.Host, out var host, out var digits);
        // A listen address may be an IPv6 address without brackets.
        if (!isSplit && !HostName.IsIpv6(host))
            return form;
        if (parts.Path.Length > 0)
            return $"URL must not contain a path: {text}";
        if (
            !int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var port)
            || port > ushort.MaxValue
        )
            return form;
        var dialled = HostName.ToDial(host);
        url = new MemberUrl(parts.Scheme + Escape(text[parts.Scheme.Length..]), parts.Scheme, dialled ?? host, port);
        return isSplit && dialled is not null && port > 0 ? null : form;
    }

    private static string? ReadSocket(string text, string scheme, string path, out MemberUrl? url)
    {
        var file = (path.StartsWith("//", StringComparison.Ordinal) ? path[2..] : path).TrimEnd('/');
        var bytes = Encoding.UTF8.GetBytes(file);
        var isPath =
            bytes.Length is > 0 and <= SocketPathBytesMax
            && !file.Any(char.IsControl)
            && Encoding.UTF8.GetString(bytes) == file;
        url = isPath ? new MemberUrl($"{scheme}:{path}", scheme, file, 0) : null;
        return isPath ? null : $"URL must have the path of a socket, of at most {SocketPathBytesMax} bytes: {text}";
    }

    private static string Escape(string text) =>
        text.All(char.IsAscii)
            ? text
            : string.Concat(
                text.EnumerateRunes()
                    .Select(static rune => rune.IsAscii ? rune.ToString() : Uri.EscapeDataString(rune.ToString()))
            );
}
