using System.Formats.Asn1;
using System.Security.Cryptography;

namespace KvStore.Grpc;

/// <summary>
/// The algorithm of a certificate's signature (RFC 5280, section 4.1.1.2): the kinds that Go verifies, and the names of
/// those that Go calls insecure.
/// </summary>
internal readonly record struct SignatureAlgorithm(
    CertificateKeyKind Kind,
    HashAlgorithmName Hash,
    bool IsPss = false,
    string? Insecure = null
)
{
    private const string PssOid = "1.2.840.113549.1.1.10";
    private const string MaskOid = "1.2.840.113549.1.1.8";

    private static readonly Asn1Tag _hashTag = new(TagClass.ContextSpecific, 0, isConstructed: true);
    private static readonly Asn1Tag _maskTag = new(TagClass.ContextSpecific, 1, isConstructed: true);
    private static readonly Asn1Tag _saltTag = new(TagClass.ContextSpecific, 2, isConstructed: true);

    public static SignatureAlgorithm Read(ReadOnlyMemory<byte> der)
    {
        try
        {
            var identifier = new AsnReader(der, AsnEncodingRules.DER).ReadSequence();
            return identifier.ReadObjectIdentifier() switch
            {
                "1.2.840.113549.1.1.11" => new(CertificateKeyKind.Rsa, HashAlgorithmName.SHA256),
                "1.2.840.113549.1.1.12" => new(CertificateKeyKind.Rsa, HashAlgorithmName.SHA384),
                "1.2.840.113549.1.1.13" => new(CertificateKeyKind.Rsa, HashAlgorithmName.SHA512),
                "1.2.840.10045.4.3.2" => new(CertificateKeyKind.Ecdsa, HashAlgorithmName.SHA256),
                "1.2.840.10045.4.3.3" => new(CertificateKeyKind.Ecdsa, HashAlgorithmName.SHA384),
                "1.2.840.10045.4.3.4" => new(CertificateKeyKind.Ecdsa, HashAlgorithmName.SHA512),
                "1.3.101.112" when !identifier.HasData => new(CertificateKeyKind.Ed25519, default),
                "1.2.840.113549.1.1.4" => new(default, default, Insecure: "MD5-RSA"),
                "1.2.840.113549.1.1.5" or "1.3.14.3.2.29" => new(default, default, Insecure: "SHA1-RSA"),
                "1.2.840.10045.4.1" => new(default, default, Insecure: "ECDSA-SHA1"),
                "1.2.840.10040.4.3" => new(default, default, Insecure: "DSA-SHA1"),
                PssOid => ReadPss(identifier.ReadSequence()),
                _ => default,
            };
        }
        catch (AsnContentException)
        {
            return default;
        }
    }

    /// <summary>
    /// Accepts only the secure combinations of RFC 4055, section 3.1: the same hash for the data and the mask, and a
    /// salt as long as the hash.
    /// </summary>
    private static SignatureAlgorithm ReadPss(AsnReader parameters)
    {
        var hash = ReadHash(parameters.ReadSequence(_hashTag).ReadSequence());
        var mask = parameters.ReadSequence(_maskTag).ReadSequence();
        if (mask.ReadObjectIdentifier() != MaskOid || ReadHash(mask.ReadSequence()) != hash)
            return default;
        var isSecure =
            parameters.ReadSequence(_saltTag).TryReadInt32(out var salt) && salt == hash.Bytes && !parameters.HasData;
        return isSecure ? new(CertificateKeyKind.Rsa, hash.Name, IsPss: true) : default;
    }

    private static (HashAlgorithmName Name, int Bytes) ReadHash(AsnReader identifier)
    {
        var oid = identifier.ReadObjectIdentifier();
        if (identifier.HasData)
            identifier.ReadNull();
        return oid switch
        {
            "2.16.840.1.101.3.4.2.1" => (HashAlgorithmName.SHA256, 32),
            "2.16.840.1.101.3.4.2.2" => (HashAlgorithmName.SHA384, 48),
            "2.16.840.1.101.3.4.2.3" => (HashAlgorithmName.SHA512, 64),
            _ => throw new AsnContentException("unsupported hash algorithm"),
        };
    }
}
