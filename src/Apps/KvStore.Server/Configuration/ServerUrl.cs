using System.Net;
using KvStore.Grpc;

namespace KvStore.Server;

/// <summary>The URL of a listener or a member: scheme, host and port, or the path of a unix socket.</summary>
internal sealed record ServerUrl(string Scheme, string Host, int Port, string Url)
{
    public bool IsTls => Scheme is "https" or "unixs";

    public bool IsUnix => Scheme is "unix" or "unixs";

    /// <summary>Whether both URLs use the same port or socket. http and https may share one.</summary>
    public bool HasSameAddress(ServerUrl other) => (IsUnix, Host, Port) == (other.IsUnix, other.Host, other.Port);

    /// <summary>
    /// The file of a unix socket. As in etcd, a host and port in the URL are part of the file's name.
    /// </summary>
    public string SocketPath => Host;

    /// <summary>
    /// Parses a URL of this member. It may have the host 0.0.0.0 or the port 0, with which other members cannot
    /// connect.
    /// </summary>
    /// <exception cref="ConfigurationException">etcd does not accept the URL.</exception>
    public static ServerUrl Parse(string flag, string url) =>
        MemberUrl.TryReadOwn(MemberUrl.WithoutSlash(url), out var read, out var problem)
            ? Of(read)
            : throw Refusal(flag, problem);

    /// <summary>Parses a URL of another member, to which this one connects.</summary>
    /// <exception cref="ConfigurationException">It is not possible to connect to the URL.</exception>
    public static ServerUrl ParseOther(string flag, string url) =>
        MemberUrl.TryRead(MemberUrl.WithoutSlash(url), out var read, out var problem)
            ? Of(read)
            : throw Refusal(flag, problem);

    /// <summary>The address to listen on. The host must be an IP address or "localhost".</summary>
    public IPAddress BindAddress(string flag)
    {
        if (Host.Length == 0)
            return IPAddress.IPv6Any;
        if (Host == "localhost")
            return IPAddress.Loopback;
        return IPAddress.TryParse(Host, out var address)
            ? address
            : throw new ConfigurationException($"--{flag}: expected IP in URL for binding ({Url})");
    }

    private static ServerUrl Of(MemberUrl url) => new(url.Scheme, url.Host, url.Port, url.Text);

    private static ConfigurationException Refusal(string flag, string? problem) => new($"--{flag}: {problem}");
}
