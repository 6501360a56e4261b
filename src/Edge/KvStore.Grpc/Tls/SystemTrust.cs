using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Grpc;

/// <summary>
/// The system's trusted certificates, for connections without a CA file. Windows and macOS do not provide a complete
/// list, so there the system itself checks certificates, as in Go.
/// </summary>
internal static class SystemTrust
{
    private static bool IsDecidedByPlatform =>
        OperatingSystem.IsWindows()
        || OperatingSystem.IsMacOS()
        || OperatingSystem.IsIOS()
        || OperatingSystem.IsAndroid();

    /// <summary>
    /// Null if the system itself checks certificates. .NET caches the files and notices when they change.
    /// </summary>
    public static TrustedCertificates? Load() =>
        IsDecidedByPlatform
            ? null
            : new TrustedCertificates([
                .. Read(StoreName.Root, StoreLocation.LocalMachine),
                .. Read(StoreName.CertificateAuthority, StoreLocation.LocalMachine),
                .. Read(StoreName.Root, StoreLocation.CurrentUser),
            ]);

    public static string? Refusal(X509Certificate2 leaf, X509Chain? sent, string usage)
    {
        using var chain = new X509Chain();
        chain.ChainPolicy.RevocationMode = X509RevocationMode.NoCheck;
        chain.ChainPolicy.DisableCertificateDownloads = true;
        chain.ChainPolicy.ApplicationPolicy.Add(new Oid(usage));
        if (sent is not null)
            chain.ChainPolicy.ExtraStore.AddRange(sent.ChainPolicy.ExtraStore);
        return chain.Build(leaf)
            ? null
            : "x509: " + string.Join("; ", chain.ChainStatus.Select(status => status.Status.ToString()).Distinct());
    }

    private static List<CertificateFacts> Read(StoreName name, StoreLocation location)
    {
        var found = new List<CertificateFacts>();
        using var store = new X509Store(name, location);
        try
        {
            store.Open(OpenFlags.ReadOnly);
        }
        catch (CryptographicException)
        {
            return found; // the store does not exist
        }

        foreach (var certificate in store.Certificates)
        {
            using (certificate)
            {
                try
                {
                    found.Add(CertificateFacts.Read(certificate.RawData));
                }
                catch (InvalidDataException)
                {
                    // Skip this certificate: it cannot be parsed, so it is not trusted.
                }
            }
        }

        return found;
    }
}
