using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Grpc;

/// <summary>
/// Checks the other side's certificate, on listeners for clients and members and on all connections that we make. The
/// results are those of Go's crypto/x509, so that people can reuse their certificates from etcd.
/// </summary>
public static class CertificateCheck
{
    private const string ServerUsage = "1.3.6.1.5.5.7.3.1";
    private const string ClientUsage = "1.3.6.1.5.5.7.3.2";

    /// <summary>Larger RSA keys make handshakes slow. Go's TLS has the same limit.</summary>
    private const int RsaBitsMax = 8192;

    /// <summary>Null if the certificate is valid for that role; otherwise the reason, for the log.</summary>
    /// <param name="leaf">The other side's certificate.</param>
    /// <param name="sent">
    /// The chain from the transport. Only the certificates that the other side sent are used.
    /// </param>
    /// <param name="material">Our CAs and revocation list.</param>
    /// <param name="role">How the certificate is used.</param>
    /// <param name="host">The host name or address that the certificate must be valid for; null for any.</param>
    public static string? Verify(
        X509Certificate2 leaf,
        X509Chain? sent,
        TlsMaterial material,
        CertificateRole role,
        string? host = null
    )
    {
        if (material.RevocationFailure is { } unreadable)
            return unreadable;
        try
        {
            var certificate = CertificateFacts.Read(leaf.RawDataMemory);
            var others = sent is null
                ? []
                : sent
                    .ChainPolicy.ExtraStore.Select(static other => CertificateFacts.Read(other.RawDataMemory))
                    .ToList();
            if ((material.Trusted ?? SystemTrust.Load()) is { } trusted)
                return Refusal(certificate, others, trusted, material.Revoked, role, host, DateTimeOffset.UtcNow);
            return RefusalBeforeChain(certificate, others, material.Revoked, host)
                ?? SystemTrust.Refusal(leaf, sent, Usage(role));
        }
        catch (InvalidDataException malformed)
        {
            return malformed.Message;
        }
    }

    internal static string? Refusal(
        CertificateFacts leaf,
        IReadOnlyList<CertificateFacts> sent,
        TrustedCertificates trusted,
        RevocationList? revoked,
        CertificateRole role,
        string? host,
        DateTimeOffset now
    ) =>
        RefusalBeforeChain(leaf, sent, revoked, host)
        ?? new ChainSearch(trusted, sent, revoked, Usage(role), now).Refusal(leaf);

    private static string? RefusalBeforeChain(
        CertificateFacts leaf,
        IReadOnlyList<CertificateFacts> sent,
        RevocationList? revoked,
        string? host
    )
    {
        if (leaf.Key.Kind == CertificateKeyKind.Other)
            return "tls: unsupported certificate key";
        foreach (var certificate in sent.Prepend(leaf))
        {
            if (certificate.Key is { Kind: CertificateKeyKind.Rsa, Bits: > RsaBitsMax })
                return $"tls: sent certificate containing RSA key larger than {RsaBitsMax} bits";
            // As in etcd, every certificate that was sent is checked, also those of CAs.
            if (revoked?.Refusal(certificate.Serial.Span) is { } refusal)
                return refusal;
        }

        return host is null ? null : CertificateNames.HostRefusal(leaf, host);
    }

    private static string Usage(CertificateRole role) => role == CertificateRole.Server ? ServerUsage : ClientUsage;
}

/// <summary>How a certificate is used. Its extended key usage must allow it.</summary>
public enum CertificateRole
{
    Server,
    Client,
}

/// <summary>The names in a certificate.</summary>
public static class CertificateNames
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
