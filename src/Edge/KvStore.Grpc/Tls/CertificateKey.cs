using System.Formats.Asn1;

namespace KvStore.Grpc;

internal sealed record CertificateKey(CertificateKeyKind Kind, ReadOnlyMemory<byte> Encoded, int Bits)
{
    private const string RsaOid = "1.2.840.113549.1.1.1";
    private const string EcOid = "1.2.840.10045.2.1";
    private const string Ed25519Oid = "1.3.101.112";
    private const int Ed25519Bytes = 32;

    /// <summary>For an Ed25519 key: the bytes of the key, without the algorithm.</summary>
    public ReadOnlyMemory<byte> Content { get; private init; }

    /// <exception cref="AsnContentException">The data is not a key, or Go refuses it.</exception>
    public static CertificateKey Read(ReadOnlyMemory<byte> der)
    {
        var info = new AsnReader(der, AsnEncodingRules.DER).ReadSequence();
        var algorithm = info.ReadSequence();
        var oid = algorithm.ReadObjectIdentifier();
        var content = CertificateFacts.ReadWholeBytes(info);
        return oid switch
        {
            RsaOid => ReadRsa(der, algorithm, content),
            EcOid => ReadEc(der, algorithm, content.Span),
            Ed25519Oid when !algorithm.HasData && content.Length == Ed25519Bytes => new CertificateKey(
                CertificateKeyKind.Ed25519,
                der,
                Ed25519Bytes * 8
            )
            {
                Content = content,
            },
            Ed25519Oid => throw new AsnContentException("invalid Ed25519 key"),
            _ => new CertificateKey(CertificateKeyKind.Other, der, 0),
        };
    }

    private static CertificateKey ReadRsa(ReadOnlyMemory<byte> der, AsnReader algorithm, ReadOnlyMemory<byte> content)
    {
        algorithm.ReadNull();
        var numbers = new AsnReader(content, AsnEncodingRules.DER).ReadSequence();
        var modulus = numbers.ReadInteger();
        var exponent = numbers.ReadInteger();
        // A huge exponent would make each signature check slow.
        if (modulus.Sign <= 0 || exponent.Sign <= 0 || exponent > long.MaxValue)
            throw new AsnContentException("invalid RSA public key");
        return new CertificateKey(
            exponent <= int.MaxValue && !exponent.IsEven && !exponent.IsOne
                ? CertificateKeyKind.Rsa
                : CertificateKeyKind.Other,
            der,
            (int)modulus.GetBitLength()
        );
    }

    private static CertificateKey ReadEc(ReadOnlyMemory<byte> der, AsnReader algorithm, ReadOnlySpan<byte> point)
    {
        var bits = algorithm.ReadObjectIdentifier() switch
        {
            "1.3.132.0.33" => 224,
            "1.2.840.10045.3.1.7" => 256,
            "1.3.132.0.34" => 384,
            "1.3.132.0.35" => 521,
            _ => throw new AsnContentException("unsupported elliptic curve"),
        };
        const byte uncompressed = 4;
        if (point.Length != 1 + (2 * ((bits + 7) / 8)) || point[0] != uncompressed)
            throw new AsnContentException("failed to unmarshal elliptic curve point");
        return new CertificateKey(CertificateKeyKind.Ecdsa, der, bits);
    }
}

internal enum CertificateKeyKind
{
    /// <summary>A valid key of a kind that cannot check signatures here.</summary>
    Other,
    Rsa,
    Ecdsa,
    Ed25519,
}
