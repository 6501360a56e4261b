using KvStore.Client;
using KvStore.Grpc.Client;

namespace KvStore.Ctl;

internal static class GlobalFlags
{
    // The shortest keepalive interval, as in gRPC's client. Servers reject more frequent pings.
    private static readonly TimeSpan _keepAliveTimeMin = TimeSpan.FromSeconds(10);

    // gRPC's default, used for --keepalive-timeout=0
    private static readonly TimeSpan _keepAliveTimeoutDefault = TimeSpan.FromSeconds(20);

    // The default of etcd's client. It is more than a server accepts by default, and less than gRPC's limit of 4 MiB.
    private const int SendBytesDefault = 2 * 1024 * 1024;

    public static Flag<string> AuthJwtToken =>
        Flag.Text(
            "--auth-jwt-token",
            "",
            "JWT token used for authentication (if this option is used, --user and --password should not be set)"
        );
    public static Flag<string> Cacert =>
        Flag.Text("--cacert", "", "verify certificates of TLS-enabled secure servers using this CA bundle");
    public static Flag<string> Cert =>
        Flag.Text("--cert", "", "identify secure client using this TLS certificate file");
    public static Flag<TimeSpan> CommandTimeoutFlag =>
        Flag.Duration("--command-timeout", "5s", "timeout for short running command (excluding dial timeout)");
    public static Flag<bool> Debug => Flag.Boolean("--debug", "enable client-side debug logging");
    public static Flag<TimeSpan> DialTimeoutFlag =>
        Flag.Duration("--dial-timeout", "2s", "dial timeout for client connections");
    public static Flag<string> DiscoverySrv =>
        Flag.Text("--discovery-srv", "", "domain name to query for SRV records describing cluster endpoints", 'd');
    public static Flag<string> DiscoverySrvName =>
        Flag.Text("--discovery-srv-name", "", "service name to query when using DNS discovery");
    public static Flag<bool> InsecureDiscovery =>
        Flag.Boolean(
            "--insecure-discovery",
            "accept insecure SRV records describing cluster endpoints",
            standard: true
        );
    public static Flag<bool> InsecureSkipTlsVerify =>
        Flag.Boolean(
            "--insecure-skip-tls-verify",
            "skip server certificate verification (CAUTION: this option should be enabled only for testing purposes)"
        );
    public static Flag<bool> InsecureTransport =>
        Flag.Boolean("--insecure-transport", "disable transport security for client connections", standard: true);
    public static Flag<TimeSpan> KeepaliveTime =>
        Flag.Duration("--keepalive-time", "2s", "keepalive time for client connections");
    public static Flag<TimeSpan> KeepaliveTimeout =>
        Flag.Duration("--keepalive-timeout", "6s", "keepalive timeout for client connections");
    public static Flag<string> Key => Flag.Text("--key", "", "identify secure client using this TLS key file");
    public static Flag<long> MaxRecvBytes =>
        Flag.Bytes(
            "--max-recv-bytes",
            "0",
            "client-side response receive limit in bytes (if 0, it defaults to \"math.MaxInt32\")"
        );
    public static Flag<long> MaxRequestBytes =>
        Flag.Bytes(
            "--max-request-bytes",
            "0",
            "client-side request send limit in bytes (if 0, it defaults to 2.0 MiB (2 * 1024 * 1024).)"
        );
    public static Flag<string> Password =>
        Flag.Text(
            "--password",
            "",
            "password for authentication (if this option is used, --user option shouldn't include password)"
        );
    public static Flag<string> User =>
        Flag.Text("--user", "", "username[:password] for authentication (prompt if password is not supplied)");
    public static Flag<string> WriteOut =>
        Flag.Text(
            "--write-out",
            "simple",
            "set the output format (fields, json, protobuf, simple, table)",
            'w',
            Formats.All.Names
        );

    public static Flag<string[]> Endpoints => Flag.TextList("--endpoints", "127.0.0.1:2379", "gRPC endpoints");

    /// <summary>`--hex`, which etcdutl lacks.</summary>
    public static Flag<bool> Hex => Flag.Boolean("--hex", "print byte strings as hex encoded strings");

    public static IReadOnlyList<Flag> All =>
        [
            AuthJwtToken,
            Cacert,
            Cert,
            CommandTimeoutFlag,
            Debug,
            DialTimeoutFlag,
            DiscoverySrv,
            DiscoverySrvName,
            Endpoints,
            Hex,
            InsecureDiscovery,
            InsecureSkipTlsVerify,
            InsecureTransport,
            KeepaliveTime,
            KeepaliveTimeout,
            Key,
            MaxRecvBytes,
            MaxRequestBytes,
            Password,
            User,
            WriteOut,
        ];

    /// <summary>
    /// Builds the client options from the flags, which include environment variables. The addresses come from
    /// `--endpoints` or DNS. Asks for the password if only a user is given. With `--debug`, `trace` receives each
    /// connection event.
    /// </summary>
    public static KvClientOptions ClientOptions(
        ParseResult flags,
        IReadOnlyList<string> addresses,
        Func<string> askPassword,
        Action<string> trace
    )
    {
        var tls = Tls(flags);
        var endpoints = addresses
            .Select(endpoint => WithScheme(GoText.ToUnicode(GoText.Trim(endpoint)), tls is not null))
            .Where(endpoint => endpoint.Length > 0)
            .ToList();
        if (endpoints.Count == 0)
            throw new CtlException(ExitCode.BadConnection, "etcdclient: no available endpoints");
        var token = flags.Value(AuthJwtToken) is { Length: > 0 } given ? GoText.ToSecret(given) : null;
        var givenUser = flags.Value(User);
        var givenPassword = flags.Value(Password);
        var (user, password) = token is null ? Credentials(givenUser, givenPassword, askPassword) : (null, null);
        return new KvClientOptions
        {
            Endpoints = endpoints,
            Tls = tls,
            AllowsClearText = true,
            User = user,
            Password = password,
            Token = token,
            CallTimeout = CommandTimeout(flags),
            ConnectTimeout = DialTimeout(flags),
            KeepAliveTime =
                flags.Value(KeepaliveTime) is var time && time <= TimeSpan.Zero ? null
                : time < _keepAliveTimeMin ? _keepAliveTimeMin
                : time,
            KeepAliveTimeout =
                flags.Value(KeepaliveTimeout) is var timeout && timeout > TimeSpan.Zero
                    ? timeout
                    : _keepAliveTimeoutDefault,
            ReceiveBytesMax = Bytes(flags, MaxRecvBytes, int.MaxValue),
            SendBytesMax = SendBytesMax(flags),
            OnTrace = flags.Value(Debug) ? trace : null,
            // etcdctl retries any connection failure until its timeout, and scripts rely on that error text and exit
            // code.
            FailsFast = false,
        };
    }

    /// <summary>
    /// A command without a timeout outlasts failed connections. So it must find an unusable certificate at its start.
    /// </summary>
    public static TlsClientOptions? Tls(ParseResult flags)
    {
        var defersRehearsal = flags.CommandResult.Command is CtlCommand { HasTimeout: true };
        return Tls(TlsFlags.Of(flags), flags.Value(InsecureSkipTlsVerify), VerifiedDomain(flags), defersRehearsal);
    }

    public static int SendBytesMax(ParseResult flags) => Bytes(flags, MaxRequestBytes, SendBytesDefault);

    /// <summary>
    /// The connect timeout. As in etcdctl, a slow attempt goes on after the flag's default (2 s); that time only starts
    /// a second attempt in parallel.
    /// </summary>
    private static TimeSpan DialTimeout(ParseResult flags)
    {
        if (!flags.IsGiven(DialTimeoutFlag))
            return GrpcChannelOptions.ConnectTimeoutDefault;
        var limit = flags.Value(DialTimeoutFlag);
        return limit > TimeSpan.Zero ? limit : Timeout.InfiniteTimeSpan;
    }

    /// <summary>
    /// The value of `--command-timeout`. Negative counts as zero, because .NET reads -1 ms as "no limit".
    /// </summary>
    public static TimeSpan CommandTimeout(ParseResult flags) =>
        flags.Value(CommandTimeoutFlag) is var limit && limit > TimeSpan.Zero ? limit : TimeSpan.Zero;

    /// <summary>
    /// The options for another cluster: with its own address, certificates and user, but the same limits.
    /// </summary>
    public static KvClientOptions ClientOptionsOf(
        KvClientOptions source,
        string endpoint,
        TlsFlags tls,
        string user,
        string password,
        Func<string> askPassword
    )
    {
        var certificates = Tls(tls, skipsVerification: false, domain: null, defersRehearsal: false);
        var (name, secret) = Credentials(user, password, askPassword);
        return source with
        {
            Endpoints = [WithScheme(endpoint, certificates is not null)],
            Tls = certificates,
            User = name,
            Password = secret,
            Token = null,
            WaitsAfter = static _ => false,
        };
    }

    /// <summary>
    /// An endpoint without a scheme uses TLS if any TLS flag is set. An endpoint with a path but no scheme is invalid;
    /// adding a scheme would make it valid, so it is not changed.
    /// </summary>
    internal static string WithScheme(string endpoint, bool tls) =>
        endpoint.AsSpan().ContainsAny("/?#@") || !tls || EndpointName.OfMember(endpoint).SocketPath is not null
            ? endpoint
            : "https://" + endpoint;

    /// <summary>
    /// The `--discovery-srv` domain that server certificates must match, because DNS records may be forged. Null with
    /// `--insecure-discovery`.
    /// </summary>
    private static string? VerifiedDomain(ParseResult flags) =>
        !flags.Value(InsecureDiscovery) && flags.Value(DiscoverySrv) is { Length: > 0 } domain
            ? GoText.ToUnicode(domain)
            : null;

    private static int Bytes(ParseResult flags, Flag<long> flag, int standard) =>
        flags.Value(flag) is > 0 and <= int.MaxValue and var bytes ? (int)bytes : standard;

    private static TlsClientOptions? Tls(TlsFlags words, bool skipsVerification, string? domain, bool defersRehearsal)
    {
        string? File(string text) => text.Length > 0 ? GoText.ToUnicode(text) : null;
        var files = new[] { words.CaFile, words.Certificate, words.Key };
        if ((words.Certificate.Length == 0) != (words.Key.Length == 0))
            throw CtlException.BadArguments(
                $"KeyFile and CertFile must both be present[key: {words.Key}, cert: {words.Certificate}]"
            );
        var usesTls =
            skipsVerification || domain is not null || !words.IsInsecure || files.Any(file => file.Length > 0);
        if (!usesTls)
            return null;
        var given = new Grpc.TlsFiles(File(words.Certificate), File(words.Key), File(words.CaFile), CrlFile: null);
        return new TlsClientOptions
        {
            CaFile = given.CaFile,
            CertificateFile = given.CertificateFile,
            KeyFile = given.KeyFile,
            Loaded = CertificateFiles.Load(given, defersRehearsal),
            ServerName = domain,
            InsecureSkipVerify = skipsVerification,
        };
    }

    private static (string? User, string? Password) Credentials(string user, string password, Func<string> askPassword)
    {
        if (user.Length == 0)
            return (null, null);
        if (password.Length > 0)
            return (GoText.ToUnicode(user), GoText.ToSecret(password));
        var colon = user.IndexOf(':', StringComparison.Ordinal);
        return colon < 0
            ? (GoText.ToUnicode(user), GoText.ToSecret(askPassword()))
            : (GoText.ToUnicode(user[..colon]), GoText.ToSecret(user[(colon + 1)..]));
    }
}
