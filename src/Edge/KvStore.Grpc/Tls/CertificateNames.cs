using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Grpc;

/// <summary>Reads and checks the names in a certificate.</summary>
internal static class CertificateNames
{
    /// <summary>The last common name of the subject, as in Go's x509; null if there is none.</summary>
    public static string? CommonName(X509Certificate2 certificate)
    {
        try
        {
            return DistinguishedName.CommonName(certificate.SubjectName.RawData);
        }
        catch (AsnContentException)
        {
            return null;
        }
    }

    /// <summary>
    /// Checks a verified certificate against the allowed names, and returns the reason if it is refused. Empty lists
    /// allow all. These are etcd's AllowedCN and AllowedHostname, which apply to both ends of a connection between
    /// members. A host name must be a subject alternative name.
    /// </summary>
    public static string? Refusal(
        X509Certificate2 certificate,
        IReadOnlyList<string> allowedCommonNames,
        IReadOnlyList<string> allowedHostNames
    )
    {
        var name = CommonName(certificate);
        if (
            allowedCommonNames.Count > 0
            && !(name is not null && allowedCommonNames.Contains(name, StringComparer.Ordinal))
        )
            return $"client certificate authentication failed: common name {name ?? "(none)"} is not allowed";
        if (allowedHostNames.Count == 0)
            return null;
        var names = CertificateFacts.Read(certificate.RawDataMemory).Names ?? AlternativeNames.None;
        return allowedHostNames.Any(names.Match)
            ? null
            : "client certificate authentication failed: the certificate is not valid for any allowed host name";
    }

    /// <summary>
    /// Null if the certificate is valid for that host name or address. Otherwise Go's error text, with the names that
    /// it is valid for.
    /// </summary>
    internal static string? HostRefusal(CertificateFacts certificate, string host)
    {
        var names = certificate.Names ?? AlternativeNames.None;
        if (names.Match(host))
            return null;
        if (certificate.Names is null && host.Equals(certificate.CommonName, StringComparison.OrdinalIgnoreCase))
            return "x509: certificate relies on legacy Common Name field, use SANs instead";
        var isAddress = AlternativeNames.TryReadAddress(host, out _);
        if (isAddress && names.Addresses.Count == 0)
            return $"x509: cannot validate certificate for {host} because it doesn't contain any IP SANs";
        var valid = isAddress ? string.Join(", ", names.Addresses) : string.Join(", ", names.Hosts);
        return valid.Length == 0
            ? $"x509: certificate is not valid for any names, but wanted to match {host}"
            : $"x509: certificate is valid for {valid}, not {host}";
    }
}
