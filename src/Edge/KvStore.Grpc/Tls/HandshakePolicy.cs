using System.Security.Cryptography.X509Certificates;

namespace KvStore.Grpc;

/// <summary>
/// Limits what .NET does with the other side's certificates during a handshake: it may only parse them. By default it
/// would build a chain, and download missing issuers from an address in an untrusted certificate.
/// <see cref="CertificateCheck"/> makes the decision.
/// </summary>
internal static class HandshakePolicy
{
    /// <summary>Creates a new policy for each handshake, because .NET adds the received certificates to it.</summary>
    public static X509ChainPolicy Create() =>
        new()
        {
            DisableCertificateDownloads = true,
            RevocationMode = X509RevocationMode.NoCheck,
            // Trust no root. Otherwise .NET would read the system's store and copy every root for each handshake.
            TrustMode = X509ChainTrustMode.CustomRootTrust,
        };
}
