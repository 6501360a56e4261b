namespace KvStore.Grpc.Client;

/// <summary>Certificates of a client. Changed files are read again at the next handshake.</summary>
public sealed record TlsClientOptions
{
    /// <summary>CAs that may sign the server's certificate (PEM); null for the system's.</summary>
    public string? CaFile { get; init; }

    /// <summary>Our own certificate and key (PEM), for servers that require one.</summary>
    public string? CertificateFile { get; init; }

    public string? KeyFile { get; init; }

    /// <summary>The name that the server's certificate must have, instead of the endpoint's host.</summary>
    public string? ServerName { get; init; }

    /// <summary>Revocation list (PEM or DER) with refused serial numbers.</summary>
    public string? CrlFile { get; init; }

    /// <summary>The server's certificate must have one of these common names; empty for any.</summary>
    public IReadOnlyList<string> AllowedCommonNames { get; init; } = [];

    /// <summary>
    /// The server's certificate must be valid for one of these host names, besides the endpoint's host; empty for any.
    /// </summary>
    public IReadOnlyList<string> AllowedHostNames { get; init; } = [];

    /// <summary>
    /// Accepts any certificate, so there is no protection against a man in the middle. Only if the operator explicitly
    /// asks for it.
    /// </summary>
    public bool InsecureSkipVerify { get; init; }

    /// <summary>
    /// Called when changed files cannot be used and the old certificates stay in use. Any thread; must not throw.
    /// </summary>
    public Action<Exception>? OnUnreadable { get; init; }

    /// <summary>The files above, if the program has loaded them already. Copies of these options share them.</summary>
    internal TlsMaterialSource? Loaded { get; init; }
}
