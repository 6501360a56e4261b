using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Certificate and key files in common formats are accepted or refused as by etcd 3.5.30, with two exceptions. KvStore
/// accepts a byte-order mark, and refuses keys and signatures that the system's OpenSSL finds too weak.
/// </summary>
public sealed class CertificatePairTests : IClassFixture<CertificatePairTests.Keys>, IDisposable
{
    private readonly Keys _keys;
    private readonly string _folder = Directory.CreateTempSubdirectory("kvstore-pair-").FullName;

    public CertificatePairTests(Keys keys) => _keys = keys;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("RSA, PKCS#8")]
    [InlineData("RSA, PKCS#1")]
    [InlineData("EC, PKCS#8")]
    [InlineData("EC, SEC1")]
    [InlineData("EC, SEC1 behind EC PARAMETERS")]
    [InlineData("EC, P-384")]
    [InlineData("EC, P-521")]
    [InlineData("Ed25519")]
    [InlineData("Ed25519, key and certificate in one file")]
    [InlineData("key and certificate in one file")]
    [InlineData("certificate and key in one file")]
    [InlineData("the authority behind it")]
    [InlineData("CRLF line ends")]
    [InlineData("no line end at the end")]
    [InlineData("all of it on one line")]
    [InlineData("spaces behind the labels")]
    [InlineData("text around the blocks")]
    [InlineData("byte-order marks")]
    public void Load_OfWhatServes_MakesAHandshakePossible(string form)
    {
        var (certificate, key) = _keys.Forms[form];
        Load(certificate, key).TargetCertificate.Should().NotBeNull();
    }

    [Theory]
    [InlineData(
        "a key that is too small",
        "tls: OpenSSL refuses this certificate or its key: Using SSL certificate failed with OpenSSL error - ee key too small; make a new certificate"
    )]
    [InlineData("a curve that TLS does not have", "tls: OpenSSL refuses this certificate or its key: ")]
    [InlineData("Ed25519, another key", "tls: OpenSSL refuses this certificate or its key: ")]
    [InlineData("another key", "tls: private key does not match public key")]
    [InlineData("another kind of key", "tls: private key does not match public key")]
    [InlineData("the authority before it", "tls: private key does not match public key")]
    [InlineData("a key that is cut off", "tls: failed to parse private key: ")]
    [InlineData(
        "RSA-PSS",
        "tls: unsupported public key algorithm 1.2.840.113549.1.1.10: use an RSA, ECDSA or Ed25519 key"
    )]
    [InlineData(
        "encrypted, PKCS#8",
        "tls: the private key is encrypted: decrypt it with `openssl pkey -in FILE -out NEW`"
    )]
    [InlineData(
        "encrypted, PKCS#1",
        "tls: the private key is encrypted: decrypt it with `openssl pkey -in FILE -out NEW`"
    )]
    [InlineData(
        "swapped",
        "tls: failed to find certificate PEM data in certificate input, but did find a private key; PEM inputs may have been switched"
    )]
    [InlineData(
        "a certificate as the key",
        "tls: found a certificate rather than a key in the PEM for the private key"
    )]
    [InlineData("an empty key", "tls: failed to find any PEM data in key input")]
    [InlineData("a public key as the key", "tls: failed to find \"KEY\" PEM block in key input")]
    [InlineData("a damaged certificate", "x509: malformed certificate: ")]
    [InlineData("with trust settings", "x509: malformed certificate: x509: trailing data")]
    public void Load_OfWhatCannotServe_SaysWhy(string form, string reason)
    {
        var (certificate, key) = _keys.Forms[form];
        Invoking(() => Load(certificate, key))
            .Should()
            .ThrowExactly<InvalidDataException>()
            .Which.Message.Should()
            .StartWith(reason);
    }

    private System.Net.Security.SslStreamCertificateContext Load(string certificate, string key)
    {
        var certificateFile = Path.Combine(_folder, "own.pem");
        var keyFile = Path.Combine(_folder, "own.key");
        File.WriteAllText(certificateFile, certificate);
        File.WriteAllText(keyFile, key);
        var files = new TlsFiles(certificateFile, keyFile, CaFile: null, CrlFile: null);
        return new TlsMaterialSource(files).Current().OwnContext!;
    }

    /// <summary>
    /// The certificate file and the key file for each format. They are created once, because generating RSA keys is
    /// slow.
    /// </summary>
    public sealed class Keys
    {
        private const string ByteOrderMark = "\uFEFF";
        private readonly X509Certificate2 _authority;

        public Keys()
        {
            using var authorityKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            var request = new CertificateRequest("CN=authority", authorityKey, HashAlgorithmName.SHA256);
            request.CertificateExtensions.Add(
                new X509BasicConstraintsExtension(certificateAuthority: true, false, 0, critical: true)
            );
            _authority = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(9));
            Forms = Rsa()
                .Concat(EllipticCurves())
                .Concat(Ed25519())
                .ToDictionary(form => form.Name, form => (form.Certificate, form.Key));
        }

        public IReadOnlyDictionary<string, (string Certificate, string Key)> Forms { get; }

        private IEnumerable<(string Name, string Certificate, string Key)> Rsa()
        {
            using var rsa = RSA.Create(2048);
            using var small = RSA.Create(512); // A system requires at least 1024 or 2048 bits.
            var certificate = Sign(rsa);
            var key = rsa.ExportPkcs8PrivateKeyPem();
            yield return ("RSA, PKCS#8", certificate, key);
            yield return ("RSA, PKCS#1", certificate, rsa.ExportRSAPrivateKeyPem());
            yield return ("a key that is too small", Sign(small), small.ExportPkcs8PrivateKeyPem());
            yield return ("another key", certificate, small.ExportPkcs8PrivateKeyPem());
            yield return (
                "encrypted, PKCS#8",
                certificate,
                rsa.ExportEncryptedPkcs8PrivateKeyPem(
                    "x",
                    new PbeParameters(PbeEncryptionAlgorithm.Aes128Cbc, HashAlgorithmName.SHA256, 1)
                )
            );
            yield return (
                "encrypted, PKCS#1",
                certificate,
                "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\nAAAA\n-----END RSA PRIVATE KEY-----\n"
            );
            var pss = new PublicKey(
                new Oid("1.2.840.113549.1.1.10"),
                null,
                new AsnEncodedData(rsa.ExportRSAPublicKey())
            );
            yield return (
                "RSA-PSS",
                Sign(new CertificateRequest(new X500DistinguishedName("CN=own"), pss, HashAlgorithmName.SHA256)),
                key
            );
        }

        private IEnumerable<(string Name, string Certificate, string Key)> EllipticCurves()
        {
            using var elliptic = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            using var longer = ECDsa.Create(ECCurve.NamedCurves.nistP384);
            using var longest = ECDsa.Create(ECCurve.NamedCurves.nistP521);
            using var foreign = ECDsa.Create(ECCurve.CreateFromFriendlyName("secp256k1"));
            using var rsa = RSA.Create(1024);
            var certificate = Sign(elliptic);
            var key = elliptic.ExportPkcs8PrivateKeyPem();
            var authority = _authority.ExportCertificatePem();
            var der = X509Certificate2.CreateFromPem(certificate).RawData;
            yield return ("EC, PKCS#8", certificate, key);
            yield return ("EC, SEC1", certificate, elliptic.ExportECPrivateKeyPem());
            yield return (
                "EC, SEC1 behind EC PARAMETERS",
                certificate,
                "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n"
                    + elliptic.ExportECPrivateKeyPem()
            );
            yield return ("EC, P-384", Sign(longer), longer.ExportPkcs8PrivateKeyPem());
            yield return ("EC, P-521", Sign(longest), longest.ExportPkcs8PrivateKeyPem());
            yield return ("a curve that TLS does not have", Sign(foreign), foreign.ExportPkcs8PrivateKeyPem());
            yield return ("another kind of key", certificate, rsa.ExportPkcs8PrivateKeyPem());
            yield return ("key and certificate in one file", $"{key}\n{certificate}", $"{key}\n{certificate}");
            yield return ("certificate and key in one file", $"{certificate}\n{key}", $"{certificate}\n{key}");
            yield return ("the authority behind it", $"{certificate}\n{authority}", key);
            yield return ("the authority before it", $"{authority}\n{certificate}", key);
            yield return ("CRLF line ends", certificate.ReplaceLineEndings("\r\n"), key.ReplaceLineEndings("\r\n"));
            yield return ("no line end at the end", certificate.TrimEnd(), key.TrimEnd());
            yield return ("all of it on one line", OneLine(certificate), OneLine(key));
            yield return (
                "spaces behind the labels",
                certificate.Replace("-----\n", "-----  \n", StringComparison.Ordinal),
                key.Replace("-----\n", "-----  \n", StringComparison.Ordinal)
            );
            yield return (
                "text around the blocks",
                $"Bag Attributes\n    friendlyName: own\n{certificate}\nend\n",
                $"Key Attributes: <No Attributes>\n{key}\nend\n"
            );
            yield return ("byte-order marks", ByteOrderMark + certificate, ByteOrderMark + key);
            yield return ("swapped", key, certificate);
            yield return ("a certificate as the key", certificate, certificate);
            yield return ("a key that is cut off", certificate, key[..120]);
            yield return ("an empty key", certificate, "");
            yield return ("a public key as the key", certificate, elliptic.ExportSubjectPublicKeyInfoPem());
            yield return ("a damaged certificate", PemEncoding.WriteString("CERTIFICATE", der.AsSpan(0, 100)), key);
            yield return (
                "with trust settings",
                PemEncoding.WriteString("TRUSTED CERTIFICATE", [.. der, 0x30, 0x00]),
                key
            );
        }

        private IEnumerable<(string Name, string Certificate, string Key)> Ed25519()
        {
            var certificate = Ed25519Certificate.Sign(_authority, "own").ExportCertificatePem();
            var key = Ed25519Certificate.KeyPem;
            yield return ("Ed25519", certificate, key);
            yield return ("Ed25519, key and certificate in one file", $"{key}\n{certificate}", $"{key}\n{certificate}");
            // This public key is from the second example of RFC 8032, section 7.1.
            yield return (
                "Ed25519, another key",
                Ed25519Certificate
                    .Sign(_authority, "own", "3D4017C3E843895A92B70AA74D1B7EBC9C982CCF2EC4968CC0CD55F12AF4660C")
                    .ExportCertificatePem(),
                key
            );
        }

        private string Sign(RSA key) =>
            Sign(new CertificateRequest("CN=own", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1));

        private string Sign(ECDsa key) => Sign(new CertificateRequest("CN=own", key, HashAlgorithmName.SHA256));

        private string Sign(CertificateRequest request)
        {
            using var signer = _authority.GetECDsaPrivateKey()!;
            var named = new CertificateRequest(request.SubjectName, request.PublicKey, HashAlgorithmName.SHA256);
            using var certificate = named.Create(
                _authority.SubjectName,
                X509SignatureGenerator.CreateForECDsa(signer),
                DateTimeOffset.UtcNow.AddDays(-1),
                DateTimeOffset.UtcNow.AddDays(5),
                [1, 2, 3]
            );
            return certificate.ExportCertificatePem() + "\n";
        }

        private static string OneLine(string pem)
        {
            var lines = pem.Split('\n', StringSplitOptions.RemoveEmptyEntries);
            return new StringBuilder()
                .Append(lines[0])
                .Append('\n')
                .AppendJoin("", lines[1..^1])
                .Append('\n')
                .Append(lines[^1])
                .Append('\n')
                .ToString();
        }
    }
}
