using System.Net.Security;

namespace KvStore.Server;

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

    /// <summary>Insecure suites that etcd accepts. OpenSSL 3 does not offer them.</summary>
    private static readonly HashSet<string> _broken = new(StringComparer.OrdinalIgnoreCase)
    {
        "TLS_RSA_WITH_RC4_128_SHA",
        "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA",
        "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
        "TLS_RSA_WITH_3DES_EDE_CBC_SHA",
        "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
    };

    /// <summary>
    /// Parses the names of --cipher-suites. An empty result selects the platform's defaults, which have no weak suites.
    /// </summary>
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

            // etcd also spells the two ChaCha20 suites without the _SHA256 of their IANA names.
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
