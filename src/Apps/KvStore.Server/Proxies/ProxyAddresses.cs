using System.Globalization;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Platform.Linux;
using KvStore.Proxy;

namespace KvStore.Server;

/// <summary>Where a proxy listens, and the endpoints of its cluster, from flags or from DNS.</summary>
internal sealed class ProxyAddresses
{
    private static readonly TimeSpan _handshakeTimeMax = TimeSpan.FromSeconds(5);
    private static readonly (string Scheme, string Service)[] _services =
    [
        ("https", "etcd-client-ssl"),
        ("http", "etcd-client"),
    ];

    private readonly ProxyCommandLine _line;
    private readonly AddressFlags _flags;
    private readonly List<ProxyTarget> _given;

    /// <summary>
    /// Reads the addresses from the flags. <paramref name="usesTls"/> applies to endpoints without a scheme.
    /// </summary>
    public ProxyAddresses(ProxyCommandLine line, AddressFlags flags, bool usesTls)
    {
        _line = line;
        _flags = flags;
        if (!MemberUrl.TryReadOwn(UrlOf("http", line.Get(flags.ListenAddr)), out var url, out _))
            throw line.Invalid(flags.ListenAddr, "use the form host:port");
        var address =
            url.Host.Length == 0 ? IPAddress.IPv6Any : Resolve(url.Host).MinBy(static found => found.AddressFamily);
        Listen = new IPEndPoint(address ?? throw line.Invalid(flags.ListenAddr, "no such host"), url.Port);
        _given = [.. line.Get(flags.Endpoints).Select(text => new ProxyTarget(ReadEndpoint(text, usesTls)))];
        line.WarnUnless(UsesDns, "without --discovery-srv", flags.DiscoverySrvName, flags.InsecureDiscovery);
    }

    public IPEndPoint Listen { get; }

    public bool UsesDns => _line.Get(_flags.DiscoverySrv).Length > 0;

    /// <summary>Builds a URL, escaping the percent sign before an IPv6 zone.</summary>
    public static string UrlOf(string scheme, string hostAndPort) =>
        $"{scheme}://{hostAndPort.Replace("%", "%25", StringComparison.Ordinal)}";

    /// <exception cref="StartException">The files cannot be used.</exception>
    public static TlsMaterial ReadCertificates(TlsFiles files)
    {
        try
        {
            return new TlsMaterialSource(files).Current();
        }
        catch (Exception unreadable)
            when (unreadable
                    is IOException
                        or UnauthorizedAccessException
                        or CryptographicException
                        or InvalidDataException
                        or ArgumentException
            )
        {
            throw new StartException(
                $"cannot use {files.CaFile ?? $"{files.CertificateFile} with {files.KeyFile}"}: {unreadable.Message.ReplaceLineEndings(" ")}",
                unreadable
            );
        }
    }

    /// <exception cref="StartException">There is no endpoint, or one is the proxy itself.</exception>
    public async Task<List<ProxyTarget>> FindTargetsAsync(
        Func<DnsServiceLookup> names,
        string? caFile,
        ILogger logger,
        CancellationToken stop
    )
    {
        var trusted = ReadCertificates(new TlsFiles(null, null, caFile, null));
        var targets = UsesDns ? await DiscoverAsync(names(), trusted, logger, stop) : _given;
        if (targets.Count == 0 && _line.IsSet(_flags.Endpoints))
            targets = _given;
        if (targets.Find(target => IsOwn(target.Endpoint)) is { } own)
            throw new StartException(
                $"the endpoint {own.Endpoint.Text} is the proxy's own address; give the addresses of members"
            );
        return targets.Count > 0 ? targets : throw new StartException("no endpoints found");
    }

    private EndpointName ReadEndpoint(string text, bool usesTls)
    {
        try
        {
            var endpoint = EndpointName.Parse(text);
            return usesTls && endpoint.SocketPath is null && !text.Contains("://", StringComparison.Ordinal)
                ? EndpointName.Parse("https://" + text)
                : endpoint;
        }
        catch (ArgumentException invalid)
        {
            throw _line.Invalid(_flags.Endpoints, invalid.Message);
        }
    }

    private bool IsOwn(EndpointName endpoint) =>
        endpoint.SocketPath is null
        && endpoint.Port == Listen.Port
        && Resolve(endpoint.Host)
            .Any(address =>
                address.Equals(Listen.Address)
                || (IsAny(Listen.Address) && IsOfThisMachine(address))
                || (IsAny(address) && IPAddress.IsLoopback(Listen.Address))
            );

    private static bool IsAny(IPAddress address) => address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any);

    private static bool IsOfThisMachine(IPAddress address) =>
        IPAddress.IsLoopback(address) || IsAny(address) || Resolve(Dns.GetHostName()).Contains(address);

    private static IPAddress[] Resolve(string host)
    {
        try
        {
            return IPAddress.TryParse(host, out var literal) ? [literal] : Dns.GetHostAddresses(host);
        }
        catch (Exception unknown) when (unknown is SocketException or ArgumentException)
        {
            return [];
        }
    }

    private async Task<List<ProxyTarget>> DiscoverAsync(
        DnsServiceLookup names,
        TlsMaterial trusted,
        ILogger logger,
        CancellationToken stop
    )
    {
        var domain = new SrvDomain(_line.Get(_flags.DiscoverySrv), _line.Get(_flags.DiscoverySrvName));
        var targets = new List<ProxyTarget>();
        foreach (var (scheme, service) in _services)
        {
            try
            {
                foreach (var record in await names.FindAsync($"_{service}{domain.Suffix}._tcp.{domain.Name}", stop))
                {
                    var endpoint = EndpointName.OfMember(
                        string.Create(CultureInfo.InvariantCulture, $"{scheme}://{record.Target}:{record.Port}")
                    );
                    var problem = endpoint.Problem;
                    if (problem is null && !_line.Get(_flags.InsecureDiscovery))
                        problem = await DialLimit.RunAsync(
                            [endpoint],
                            _handshakeTimeMax,
                            limit => VerifyAsync(endpoint, domain.Name.TrimEnd('.'), trusted, limit),
                            stop
                        );
                    stop.ThrowIfCancellationRequested();
                    if (problem is null)
                        targets.Add(new ProxyTarget(endpoint, record.Priority, record.Weight));
                    else
                        logger.Warn("ignoring a discovered endpoint", ("endpoint", endpoint.Text), ("error", problem));
                }
            }
            // Keep going: one of the two SRV services is enough.
            catch (Exception unanswered) when (unanswered is IOException or InvalidDataException)
            {
                logger.Warn(
                    "failed to resolve during SRV discovery",
                    ("domain", domain.Name),
                    ("error", unanswered.Message)
                );
            }
        }

        return targets;
    }

    /// <summary>
    /// Answers of DNS can be forged, so an endpoint must show a certificate for the domain itself. Returns the problem,
    /// or null.
    /// </summary>
    private static async Task<string?> VerifyAsync(
        EndpointName endpoint,
        string domain,
        TlsMaterial trusted,
        CancellationToken limit
    )
    {
        if (!endpoint.IsTls)
            return "it has no TLS; --insecure-discovery allows that";
        string? refusal = null;
        try
        {
            using var connection = new TcpClient();
            await connection.ConnectAsync(endpoint.Host, endpoint.Port, limit);
            using var tls = new SslStream(connection.GetStream());
            await tls.AuthenticateAsClientAsync(
                new SslClientAuthenticationOptions
                {
                    TargetHost = domain,
                    AllowTlsResume = false,
                    CertificateChainPolicy = HandshakePolicy.Create(),
                    RemoteCertificateValidationCallback = (_, certificate, chain, _) =>
                    {
                        if (certificate is not X509Certificate2 leaf)
                            return false;
                        refusal = CertificateCheck.Verify(leaf, chain, trusted, CertificateRole.Server, domain);
                        return refusal is null;
                    },
                },
                limit
            );
            return null;
        }
        catch (Exception failure)
            when (failure
                    is SocketException
                        or IOException
                        or AuthenticationException
                        or ArgumentException
                        or OperationCanceledException
            )
        {
            return refusal ?? failure.Message;
        }
    }
}
