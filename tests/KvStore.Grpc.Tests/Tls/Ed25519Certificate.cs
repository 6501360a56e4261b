using System.Formats.Asn1;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Creates certificates with an Ed25519 key. .NET cannot generate such a key, so the key is a test vector from RFC
/// 8032, section 7.1.
/// </summary>
internal static class Ed25519Certificate
{
    private const string Algorithm = "1.3.101.112";
    private const string Secret = "9D61B19DEFFD5A60BA844AF492EC2CC44449C5697B326919703BAC031CAE7F60";
    private const string Public = "D75A980182B10AB7D54BFED3C964073A0EE172F3DAA62325AF021A68F707511A";

    public static string KeyPem => PemEncoding.WriteString("PRIVATE KEY", PrivateKey());

    /// <summary>Writes name.pem and name.key.</summary>
    public static void Sign(CertificateFolder folder, string name)
    {
        File.WriteAllText(folder.PathOf($"{name}.pem"), Sign(folder.Authority, name).ExportCertificatePem());
        File.WriteAllText(folder.PathOf($"{name}.key"), KeyPem);
    }

    public static X509Certificate2 Sign(X509Certificate2 authority, string name, string publicKey = Public)
    {
        var key = PublicKey.CreateFromSubjectPublicKeyInfo(PublicKeyInfo(Convert.FromHexString(publicKey)), out _);
        var request = new CertificateRequest(new X500DistinguishedName($"CN={name}"), key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        using var signer = authority.GetECDsaPrivateKey()!;
        return request.Create(
            authority.SubjectName,
            X509SignatureGenerator.CreateForECDsa(signer),
            DateTimeOffset.UtcNow.AddDays(-1),
            DateTimeOffset.UtcNow.AddDays(5),
            [1, 2, 3, 4]
        );
    }

    private static byte[] PublicKeyInfo(byte[] key)
    {
        var writer = new AsnWriter(AsnEncodingRules.DER);
        using (writer.PushSequence())
        {
            using (writer.PushSequence())
                writer.WriteObjectIdentifier(Algorithm);
            writer.WriteBitString(key);
        }

        return writer.Encode();
    }

    // RFC 8410, section 7: the private key is an octet string nested in another octet string.
    private static byte[] PrivateKey()
    {
        var writer = new AsnWriter(AsnEncodingRules.DER);
        using (writer.PushSequence())
        {
            writer.WriteInteger(0);
            using (writer.PushSequence())
                writer.WriteObjectIdentifier(Algorithm);
            using (writer.PushOctetString())
                writer.WriteOctetString(Convert.FromHexString(Secret));
        }

        return writer.Encode();
    }
}
