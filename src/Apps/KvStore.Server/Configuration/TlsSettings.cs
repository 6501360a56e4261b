namespace KvStore.Server;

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
