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
    /// A request has 64 KiB for the names, and a longer one would end every handshake. Measured with OpenSSL and Go.
    /// </summary>
    private const int BytesMax = 60_000;

    private const int LengthBytes = 2; // before each name

    /// <summary>
    /// Null if the list does not fit into the request. It is then left out, and clients may send any certificate.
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
