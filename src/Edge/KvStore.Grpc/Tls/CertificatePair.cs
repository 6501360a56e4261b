using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Grpc;

/// <summary>
/// Loads our own certificate with its key and its intermediate certificates from PEM files. Invalid files are refused
/// here, with Go's error texts where Go has one. <see cref="HandshakeRehearsal"/> finds what only OpenSSL refuses.
/// </summary>
internal static class CertificatePair
{
    private const string Rsa = "1.2.840.113549.1.1.1";
    private const string EllipticCurve = "1.2.840.10045.2.1";
    private const string KeyLabelEnd = "PRIVATE KEY";

    /// <param name="certificateFile">Our certificate first, then its issuers.</param>
    /// <param name="keyFile">The file with the key; may be the same file.</param>
    /// <param name="accepted">The CAs whose names a listener sends to its clients.</param>
    /// <exception cref="InvalidDataException">The files are invalid, or do not match. The message says why.</exception>
    public static SslStreamCertificateContext Load(
        string certificateFile,
        string keyFile,
        SslCertificateTrust? accepted = null
    )
    {
        var chain = ReadCertificates(GivenFiles.ReadAllText(certificateFile));
        var own = chain[0];
        chain.RemoveAt(0);
        var key = GivenFiles.ReadAllText(keyFile);
        CheckKey(key);
        return own.GetKeyAlgorithm() switch
        {
            Rsa or EllipticCurve => SslStreamCertificateContext.Create(Join(own, key), chain, offline: true, accepted),
            Ed25519Context.Algorithm => Ed25519Context.Create(own, chain, keyFile, accepted),
            var other => throw new InvalidDataException(
                $"tls: unsupported public key algorithm {other}: use an RSA, ECDSA or Ed25519 key"
            ),
        };
    }

    /// <summary>
    /// Reimports the key through PKCS#12, because Windows runs TLS in another process, which cannot see a key from PEM
    /// (dotnet/runtime, issue 23749). The key is stored for the user until its certificate is disposed or collected.
    /// </summary>
    internal static X509Certificate2 WithStoredKey(X509Certificate2 ephemeral)
    {
        using (ephemeral)
            return X509CertificateLoader.LoadPkcs12(
                ephemeral.Export(X509ContentType.Pkcs12),
                password: null,
                X509KeyStorageFlags.UserKeySet
            );
    }

    private static X509Certificate2Collection ReadCertificates(string pem)
    {
        try
        {
            var certificates = PemCertificates.Parse(pem);
            if (certificates.Count > 0)
                return certificates;
        }
        catch (CryptographicException malformed)
        {
            throw new InvalidDataException($"x509: malformed certificate: {malformed.Message}", malformed);
        }

        var labels = Labels(pem);
        throw new InvalidDataException(
            labels.Any(IsKey)
                ? "tls: failed to find certificate PEM data in certificate input, but did find a private key; PEM inputs may have been switched"
                : Missing(labels, "certificate")
        );
    }

    private static void CheckKey(string pem)
    {
        var labels = Labels(pem);
        if (labels.FirstOrDefault(IsKey) is not { } label)
            throw new InvalidDataException(
                labels.Contains("CERTIFICATE")
                    ? "tls: found a certificate rather than a key in the PEM for the private key"
                    : Missing(labels, "key")
            );
        if (label == "ENCRYPTED PRIVATE KEY" || pem.Contains("Proc-Type: 4,ENCRYPTED", StringComparison.Ordinal))
            throw new InvalidDataException(
                "tls: the private key is encrypted: decrypt it with `openssl pkey -in FILE -out NEW`"
            );
    }

    internal static X509Certificate2 Join(X509Certificate2 own, string key)
    {
        try
        {
            var joined = X509Certificate2.CreateFromPem(own.ExportCertificatePem(), key);
            return OperatingSystem.IsWindows() ? WithStoredKey(joined) : joined;
        }
        catch (Exception mismatch) when (mismatch is CryptographicException or ArgumentException)
        {
            throw new InvalidDataException(WhyNotJoined(key), mismatch);
        }
    }

    /// <summary>.NET does not say whether a key is unreadable, or belongs to another certificate.</summary>
    private static string WhyNotJoined(string key)
    {
        using var rsa = RSA.Create();
        using var ecdsa = ECDsa.Create();
        if (CanImport(rsa, key) || CanImport(ecdsa, key))
            return "tls: private key does not match public key";
        return "tls: failed to parse private key: it is damaged, of another kind than the certificate, or in a rare "
            + "form; `openssl ec -conv_form uncompressed -param_enc named_curve` gives the usual form";
    }

    private static bool CanImport(AsymmetricAlgorithm algorithm, string key)
    {
        try
        {
            algorithm.ImportFromPem(key);
            return true;
        }
        catch (Exception unreadable) when (unreadable is CryptographicException or ArgumentException)
        {
            return false;
        }
    }

    private static bool IsKey(string label) => label.EndsWith(KeyLabelEnd, StringComparison.Ordinal);

    private static string Missing(List<string> labels, string what) =>
        labels.Count > 0
            ? $"tls: failed to find \"{what.ToUpperInvariant()}\" PEM block in {what} input"
            : $"tls: failed to find any PEM data in {what} input";

    private static List<string> Labels(string pem)
    {
        const string Begin = "-----BEGIN ";
        const string End = "-----";
        return
        [
            .. pem.Split('\n')
                .Select(line => line.Trim())
                .Where(line =>
                    line.StartsWith(Begin, StringComparison.Ordinal) && line.EndsWith(End, StringComparison.Ordinal)
                )
                .Select(line => line[Begin.Length..^End.Length]),
        ];
    }
}
