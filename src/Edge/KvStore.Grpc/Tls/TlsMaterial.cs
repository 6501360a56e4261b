using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Grpc;

/// <summary>The loaded certificates, CAs and revocation list. Immutable; replaced as a whole.</summary>
internal sealed record TlsMaterial
{
    /// <summary>Our own certificate with its key; null when none is configured.</summary>
    public X509Certificate2? Certificate { get; init; }

    /// <summary>
    /// The own certificate with its intermediate certificates, in the form that handshakes need; null if none is
    /// configured.
    /// </summary>
    public SslStreamCertificateContext? OwnContext { get; init; }

    /// <summary>The only trusted CAs; null for the system's.</summary>
    public X509Certificate2Collection? Authorities { get; init; }

    /// <summary>
    /// <see cref="Authorities"/> in parsed form, so that they are not parsed for each handshake; null for the system's.
    /// </summary>
    internal TrustedCertificates? Trusted { get; init; }

    /// <summary>True while reading the files hangs, so they may have changed unnoticed.</summary>
    public bool MayBeOutdated { get; init; }

    public RevocationList? Revoked { get; init; }

    /// <summary>
    /// Why the revocation list could not be read; null if it was read or none is configured. While it is set, all
    /// certificates are refused.
    /// </summary>
    public string? RevocationFailure { get; init; }
}
