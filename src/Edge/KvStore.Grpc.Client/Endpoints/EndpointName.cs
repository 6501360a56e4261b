using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace KvStore.Grpc.Client;

/// <summary>
/// An endpoint as users write it, parsed: where to connect, whether to use TLS, and the value of `:authority`. The text
/// is for logs and errors, so parsing replaces the user part of a URL by `***`.
/// </summary>
internal sealed record EndpointName(string Text, string Host, int Port, bool IsTls, string? SocketPath)
{
    /// <summary>etcd's client port, used if the endpoint has none.</summary>
    private const int DefaultPort = 2379;

    /// <summary>Characters that begin a path, a query or a fragment, or end a user name.</summary>
    private const string PartsOfUrls = "/?#@";

    /// <summary>
    /// The address in requests. For a socket it has a placeholder host, because a path is not valid there. The zone of
    /// an IPv6 address is removed, because it names an interface of this machine.
    /// </summary>
    public Uri Address { get; } =
        SocketPath is null
            ? new UriBuilder(
                IsTls ? Uri.UriSchemeHttps : Uri.UriSchemeHttp,
                Host.Trim('[', ']').Split('%')[0],
                Port
            ).Uri
            : new UriBuilder(IsTls ? Uri.UriSchemeHttps : Uri.UriSchemeHttp, "localhost").Uri;

    /// <summary>Why it is impossible to connect; null for all endpoints from <see cref="Parse"/>.</summary>
    public string? Problem { get; private init; }

    /// <exception cref="ArgumentException">
    /// The host, port or scheme is invalid. The message is for users, so it has no parameter name.
    /// </exception>
    public static EndpointName Parse(string text)
    {
        if (OfMember(text) is { SocketPath: not null } socket)
            return socket;
        var schemeEnd = text.IndexOf("://", StringComparison.Ordinal);
        var scheme = schemeEnd < 0 ? "http" : text[..schemeEnd].ToLowerInvariant();
        var rest = schemeEnd < 0 ? text : text[(schemeEnd + 3)..];
        switch (scheme)
        {
            case "unix" or "unixs":
                throw new ArgumentException(
                    $"endpoint \"{Redacted(text, isValid: false)}\" is not the path of a socket"
                );
            case "http" or "https":
                // Like etcd's client, use only the host and port of a URL. Without a scheme, other parts are an error.
                var isMore = schemeEnd < 0 && rest.AsSpan().ContainsAny(PartsOfUrls);
                return !isMore && TryReadHost(rest, out var host, out var port)
                    ? new EndpointName(Redacted(text, isValid: true), host, port, scheme == "https", SocketPath: null)
                    : throw new ArgumentException(
                        $"endpoint \"{Redacted(text, isValid: false)}\" is not a host with a port"
                    );
            default:
                throw new ArgumentException(
                    $"endpoint {Redacted(text, isValid: false)}: unsupported scheme {scheme}; use http, https, unix or unixs"
                );
        }
    }

    /// <summary>
    /// Reads a member's URL from the store or from a peer. An invalid URL is accepted but has a <see cref="Problem"/>.
    /// Connecting to it then fails like connecting to a stopped server.
    /// </summary>
    public static EndpointName OfMember(string url)
    {
        if (!MemberUrl.TryRead(url, out var read, out var problem))
        {
            var shown = Redacted(url, isValid: false);
            return new EndpointName(shown, "localhost", 0, IsTls: false, SocketPath: null)
            {
                Problem = shown == url ? problem : $"invalid URL {shown}",
            };
        }

        return read.IsSocket
            ? new EndpointName(url, "localhost", 0, read.IsTls, read.Host)
            : new EndpointName(
                Redacted(url, isValid: true),
                Bracketed(read.Host),
                read.Port,
                read.IsTls,
                SocketPath: null
            );
    }

    /// <summary>
    /// The address to connect to. As in Go, 0.0.0.0 and [::] mean this machine. Listeners use them and some members
    /// advertise them, but .NET refuses to connect to them. <see cref="AddressRace"/> takes care of [::].
    /// </summary>
    internal EndPoint ToDial()
    {
        if (SocketPath is not null)
            return new UnixDomainSocketEndPoint(SocketPath);
        if (!IPAddress.TryParse(Host, out var address))
            return new DnsEndPoint(Host, Port);
        return new IPEndPoint(address.Equals(IPAddress.Any) ? IPAddress.Loopback : address, Port);
    }

    /// <summary>Reads the host and port. As in etcd's client, an empty host means this machine.</summary>
    private static bool TryReadHost(string rest, out string host, out int port)
    {
        var authority = rest.Split(['/', '?', '#'], 2)[0];
        authority = authority[(authority.LastIndexOf('@') + 1)..];
        // The zone of an IPv6 address may follow a plain percent sign, and begin with what looks like an escape.
        authority = authority.StartsWith('[')
            ? authority.Replace("%25", "%", StringComparison.Ordinal)
            : Uri.UnescapeDataString(authority);
        if (!GoUrl.TrySplit(authority, out host, out var digits))
            GoUrl.TrySplit(
                string.Create(CultureInfo.InvariantCulture, $"{authority}:{DefaultPort}"),
                out host,
                out digits
            );
        var dialled = host.Length == 0 && authority.Length > 0 ? "localhost" : HostName.ToDial(host);
        host = Bracketed(dialled ?? "");
        port = DefaultPort;
        if (dialled is null)
            return false;
        if (digits.Length == 0)
            return true;
        return int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out port)
            && port is > 0 and <= ushort.MaxValue;
    }

    /// <summary>
    /// Hides the user and password of a URL. An invalid URL may have a slash in its password, so everything before its
    /// last `@` is hidden.
    /// </summary>
    private static string Redacted(string text, bool isValid)
    {
        var start = text.IndexOf("://", StringComparison.Ordinal) is >= 0 and var schemeEnd ? schemeEnd + 3 : 0;
        var rest = text.AsSpan(start);
        var authority = isValid && rest.IndexOfAny("/?#") is >= 0 and var end ? rest[..end] : rest;
        return authority.LastIndexOf('@') is >= 0 and var at ? $"{text[..start]}***{rest[at..]}" : text;
    }

    private static string Bracketed(string host) => host.Contains(':', StringComparison.Ordinal) ? $"[{host}]" : host;
}
