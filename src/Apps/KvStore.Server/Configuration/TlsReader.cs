using System.Net.Security;
using static KvStore.Server.ServerOptions;

namespace KvStore.Server;

/// <summary>Reads the TLS flags by etcd's rules.</summary>
internal static class TlsReader
{
    /// <summary>A larger number is probably a mistake.</summary>
    private const int SelfSignedYearsMax = 100;

    private static readonly ServerFlag<string[]>[] _clientListeners =
    [
        ListenClientUrlsFlag,
        ListenClientHttpUrlsFlag,
        ListenMetricsUrlsFlag,
    ];
    private static readonly ServerFlag[] _peerCertificates =
    [
        PeerCertFileFlag,
        PeerKeyFileFlag,
        PeerClientCertFileFlag,
    ];
    private static readonly ServerFlag[] _peerChecks =
    [
        PeerClientCertAuthFlag,
        PeerTrustedCaFileFlag,
        PeerCrlFileFlag,
        PeerCertAllowedCnFlag,
        PeerCertAllowedHostnameFlag,
    ];

    /// <summary>As in etcd, the files are not checked if no listener uses TLS.</summary>
    public static TlsSettings ReadClient(Settings settings, string dataDirectory)
    {
        if (!_clientListeners.Any(flag => SpeaksTls(settings, flag)))
            return WithoutFiles(settings);
        var files = Read(
            settings,
            dataDirectory,
            "client",
            AutoTlsFlag,
            CertFileFlag,
            KeyFileFlag,
            TrustedCaFileFlag,
            ClientCertAuthFlag
        );
        CheckAuthorities(files, ClientCertAuthFlag, TrustedCaFileFlag);
        return files with
        {
            // if it is missing, the member starts but refuses all certificates
            RevocationList = settings.Get(ClientCrlFileFlag),
            AllowedHostNames = settings.Get(ClientCertAllowedHostnameFlag),
        };
    }

    public static TlsSettings ReadPeer(Settings settings, string dataDirectory)
    {
        // A self-signed certificate passes no check, so members with any would never form a cluster. etcd drops the
        // checks, too.
        if (settings.Get(PeerAutoTlsFlag) && !_peerCertificates.Any(settings.HasValue))
        {
            var ignored = _peerChecks.Where(flag =>
                flag is ServerFlag<bool> demand ? settings.Get(demand) : settings.HasValue(flag)
            );
            foreach (var flag in ignored)
                settings.Warn(
                    $"--{flag.Name} has no effect with --peer-auto-tls: anybody who reaches the peer port is accepted as a member"
                );
            return SelfSigned(new TlsSettings("", "", "", ClientCertificateDemanded: false), dataDirectory, "peer");
        }

        var files = Read(
            settings,
            dataDirectory,
            "peer",
            PeerAutoTlsFlag,
            PeerCertFileFlag,
            PeerKeyFileFlag,
            PeerTrustedCaFileFlag,
            PeerClientCertAuthFlag
        );
        if (
            files.HasCertificate
            && settings.HasValue(PeerCertAllowedCnFlag)
            && settings.HasValue(PeerCertAllowedHostnameFlag)
        )
            throw new ConfigurationException(
                "--peer-cert-allowed-cn and --peer-cert-allowed-hostname are mutually exclusive"
            );
        if (SpeaksTls(settings, ListenPeerUrlsFlag))
            CheckAuthorities(files, PeerClientCertAuthFlag, PeerTrustedCaFileFlag);
        else if (files.ClientCertificateDemanded)
            settings.Warn("scheme is HTTP while --peer-client-cert-auth is enabled; ignoring client cert auth");
        return files with
        {
            RevocationList = settings.Get(PeerCrlFileFlag),
            AllowedCommonNames = settings.Get(PeerCertAllowedCnFlag),
            AllowedHostNames = settings.Get(PeerCertAllowedHostnameFlag),
            VerifiesRemoteAddress = !settings.Get(PeerSkipClientSanVerificationFlag),
        };
    }

    public static (string Min, string Max) ReadVersions(Settings settings)
    {
        var min = settings.Get(TlsMinVersionFlag).ToUpperInvariant();
        var max = settings.Get(TlsMaxVersionFlag).ToUpperInvariant();
        foreach (var (version, flag) in new[] { (min, TlsMinVersionFlag), (max, TlsMaxVersionFlag) })
        {
            if (version is not ("" or "TLS1.2" or "TLS1.3"))
                throw new ConfigurationException(
                    $"unexpected TLS version \"{version}\" (must be one of: TLS1.2, TLS1.3)"
                )
                {
                    Setting = flag.Name,
                };
        }

        if ((min, max) is ("TLS1.3", "TLS1.2"))
            throw new ConfigurationException($"min version ({min}) is greater than max version ({max})")
            {
                Setting = "tls-min-version",
            };
        if (min == "TLS1.3" && settings.Get(CipherSuitesFlag).Length > 0)
            throw new ConfigurationException("cipher suites cannot be configured when only TLS1.3 is enabled")
            {
                Setting = "cipher-suites",
            };
        return (min, max);
    }

    public static int ReadSelfSignedYears(Settings settings, bool isUsed)
    {
        var years = settings.Get(SelfSignedCertValidityFlag);
        if (years == 0 && isUsed && settings.ConfigFilePath is null)
            throw new ConfigurationException("selfSignedCertValidity is invalid,it should be greater than 0")
            {
                Setting = "self-signed-cert-validity",
            };
        return (int)Math.Clamp(years, 1, SelfSignedYearsMax);
    }

    private static bool SpeaksTls(Settings settings, ServerFlag<string[]> flag) =>
        settings.Get(flag).Any(url => ServerUrl.Parse(flag.Name, url).IsTls);

    private static TlsSettings WithoutFiles(Settings settings)
    {
        var demanded = settings.Get(ClientCertAuthFlag);
        if (settings.IsSet(CertFileFlag) || settings.IsSet(KeyFileFlag))
            settings.Warn("scheme is http or unix while key and cert files are present; ignoring key and cert files");
        if (demanded)
            settings.Warn("scheme is http or unix while --client-cert-auth is enabled; ignoring client cert auth");
        // The JSON gateway still has to know whether client certificates are required.
        return new TlsSettings("", "", "", demanded);
    }

    private static TlsSettings Read(
        Settings settings,
        string dataDirectory,
        string side,
        ServerFlag<bool> automatic,
        ServerFlag<string> certificate,
        ServerFlag<string> key,
        ServerFlag<string> authorities,
        ServerFlag<bool> demanded
    )
    {
        var files = new TlsSettings(
            settings.Get(certificate),
            settings.Get(key),
            settings.Get(authorities),
            settings.Get(demanded)
        );
        if (files.Certificate.Length > 0 != files.Key.Length > 0)
            throw new ConfigurationException(
                $"--{certificate.Name} and --{key.Name} must both be present or both absent"
            );
        foreach (var flag in new[] { certificate, key, authorities })
            ReadFile(settings, flag);
        return settings.Get(automatic) && !files.HasCertificate ? SelfSigned(files, dataDirectory, side) : files;
    }

    /// <summary>
    /// etcd would trust the system's CAs, and so everybody who has a certificate for a public web site. With
    /// --auto-tls, it lets everybody in.
    /// </summary>
    private static void CheckAuthorities(TlsSettings files, ServerFlag demanded, ServerFlag authorities)
    {
        if (files.ClientCertificateDemanded && files.TrustedAuthorities.Length == 0)
            throw new ConfigurationException(
                $"--{demanded.Name} needs --{authorities.Name}, to verify the certificates"
            );
    }

    private static TlsSettings SelfSigned(TlsSettings files, string dataDirectory, string side)
    {
        var folder = Path.Combine(dataDirectory, "fixtures", side);
        return files with
        {
            Certificate = Path.Combine(folder, "cert.pem"),
            Key = Path.Combine(folder, "key.pem"),
            IsSelfSigned = true,
        };
    }

    private static string ReadFile(Settings settings, ServerFlag<string> flag)
    {
        var path = settings.Get(flag);
        return path.Length == 0 || File.Exists(path)
            ? path
            : throw new ConfigurationException($"--{flag.Name}: open {path}: no such file");
    }
}

/// <summary>The TLS files and rules for client or peer connections. Empty strings mean "not set".</summary>
internal sealed record TlsSettings(
    string Certificate,
    string Key,
    string TrustedAuthorities,
    bool ClientCertificateDemanded
)
{
    /// <summary>The revocation list, which is read again when it changes.</summary>
    public string RevocationList { get; init; } = "";

    /// <summary>A certificate must have one of these common names. Empty: any name.</summary>
    public IReadOnlyList<string> AllowedCommonNames { get; init; } = [];

    /// <summary>A certificate must be valid for one of these host names. Empty: any name.</summary>
    public IReadOnlyList<string> AllowedHostNames { get; init; } = [];

    /// <summary>Whether a certificate must contain the address that it comes from.</summary>
    public bool VerifiesRemoteAddress { get; init; }

    /// <summary>True: the certificate is created at the start, so clients cannot verify it.</summary>
    public bool IsSelfSigned { get; init; }

    public bool HasCertificate => Certificate.Length > 0 && Key.Length > 0;
}

/// <summary>The cipher suites that --cipher-suites accepts: those of etcd, by their IANA names.</summary>
internal static class CipherSuites
{
    /// <summary>
    /// The suites of TLS 1.3. As in etcd, the flag does not apply to them. Without them in the list, the platform would
    /// turn off TLS 1.3.
    /// </summary>
    private static readonly TlsCipherSuite[] _always =
    [
        TlsCipherSuite.TLS_AES_128_GCM_SHA256,
        TlsCipherSuite.TLS_AES_256_GCM_SHA384,
        TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256,
    ];

    private static readonly HashSet<string> _names = new(StringComparer.Ordinal)
    {
        "TLS_AES_128_GCM_SHA256",
        "TLS_AES_256_GCM_SHA384",
        "TLS_CHACHA20_POLY1305_SHA256",
        "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
        "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
        "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
        "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
        "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
        "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
        "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
        "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
        "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
        "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
        "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
        "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256",
        "TLS_RSA_WITH_AES_128_GCM_SHA256",
        "TLS_RSA_WITH_AES_256_GCM_SHA384",
        "TLS_RSA_WITH_AES_128_CBC_SHA",
        "TLS_RSA_WITH_AES_256_CBC_SHA",
        "TLS_RSA_WITH_AES_128_CBC_SHA256",
    };

    /// <summary>etcd accepts these, too. They are broken, and OpenSSL 3 does not offer them.</summary>
    private static readonly HashSet<string> _broken = new(StringComparer.OrdinalIgnoreCase)
    {
        "TLS_RSA_WITH_RC4_128_SHA",
        "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA",
        "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
        "TLS_RSA_WITH_3DES_EDE_CBC_SHA",
        "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
    };

    /// <summary>Empty: the platform's defaults, which have no weak suites.</summary>
    public static IReadOnlyList<TlsCipherSuite> Read(IReadOnlyList<string> names, Action<string> warn)
    {
        if (names.Count == 0)
            return [];
        var suites = new List<TlsCipherSuite>(names.Count + _always.Length);
        foreach (var name in names)
        {
            if (_broken.Contains(name))
            {
                warn($"--cipher-suites: {name} is insecure; leaving it out");
                continue;
            }

            // In etcd, two names lack the end of their IANA name.
            var upper = name.ToUpperInvariant();
            var full = upper.EndsWith("_CHACHA20_POLY1305", StringComparison.Ordinal) ? upper + "_SHA256" : upper;
            if (!_names.Contains(full))
                throw new ConfigurationException($"unexpected TLS cipher suite \"{name}\"")
                {
                    Setting = "cipher-suites",
                };
            suites.Add(Enum.Parse<TlsCipherSuite>(full));
        }

        return [.. suites.Union(_always)];
    }
}
