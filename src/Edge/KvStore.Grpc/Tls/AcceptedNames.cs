using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Grpc;

/// <summary>
/// The names of our CAs in a listener's certificate request. Clients with several certificates choose one by these
/// names.
/// </summary>
internal static class AcceptedNames
{
    /// <summary>
    /// A TLS certificate request has 64 KiB for CA names; more would fail every handshake. Measured with OpenSSL and
    /// Go.
    /// </summary>
    private const int BytesMax = 60_000;

    private const int LengthBytes = 2; // the length prefix of each name

    /// <summary>
    /// The CA names to send. Null if they do not fit into the request; clients may then send any certificate.
    /// </summary>
    public static SslCertificateTrust? Of(X509Certificate2Collection? authorities)
    {
        if (authorities is null || !OperatingSystem.IsLinux())
            return null;
        var distinct = authorities
            .DistinctBy(static authority => Convert.ToHexString(authority.SubjectName.RawData))
            .ToArray();
        return distinct.Sum(static authority => authority.SubjectName.RawData.Length + LengthBytes) <= BytesMax
            ? SslCertificateTrust.CreateForX509Collection(
                new X509Certificate2Collection(distinct),
                sendTrustInHandshake: true
            )
            : null;
    }
}
