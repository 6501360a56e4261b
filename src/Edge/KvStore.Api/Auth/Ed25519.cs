using System.Security.Cryptography;
using System.Security.Cryptography.Pkcs;
using Org.BouncyCastle.Crypto.Parameters;
using Signature = Org.BouncyCastle.Math.EC.Rfc8032.Ed25519;

namespace KvStore.Api;

/// <summary>
/// Ed25519 signatures (RFC 8032), which .NET does not have (ADR 0022), with the interface of .NET's own algorithms.
/// Keys have the formats of RFC 8410.
/// </summary>
internal sealed class Ed25519 : AsymmetricAlgorithm
{
    private const string Algorithm = "1.3.101.112";

    /// <summary>The DER tag and length of a 32-byte octet string.</summary>
    private static readonly byte[] _seedHead = [0x04, 0x20];

    private Ed25519PrivateKeyParameters? _private;
    private Ed25519PublicKeyParameters? _public;

    public byte[] PublicKey => _public!.GetEncoded();

    public override void ImportPkcs8PrivateKey(ReadOnlySpan<byte> source, out int bytesRead)
    {
        var key = Pkcs8PrivateKeyInfo.Decode(source.ToArray(), out bytesRead);
        Check(
            key.AlgorithmId,
            key.PrivateKeyBytes.Span.StartsWith(_seedHead)
                && key.PrivateKeyBytes.Length == _seedHead.Length + Ed25519PrivateKeyParameters.KeySize
        );
        _private = new Ed25519PrivateKeyParameters(key.PrivateKeyBytes.Span[_seedHead.Length..]);
        _public = _private.GeneratePublicKey();
    }

    public override void ImportSubjectPublicKeyInfo(ReadOnlySpan<byte> source, out int bytesRead)
    {
        var key = System.Security.Cryptography.X509Certificates.PublicKey.CreateFromSubjectPublicKeyInfo(
            source,
            out bytesRead
        );
        Check(key.Oid, key.EncodedKeyValue.RawData.Length == Ed25519PublicKeyParameters.KeySize);
        _public = new Ed25519PublicKeyParameters(key.EncodedKeyValue.RawData);
    }

    public byte[] SignData(byte[] data)
    {
        var signature = new byte[Signature.SignatureSize];
        _private!.Sign(Signature.Algorithm.Ed25519, ctx: null, data, signature);
        return signature;
    }

    public bool VerifyData(byte[] data, byte[] signature) =>
        signature.Length == Signature.SignatureSize
        && _public!.Verify(Signature.Algorithm.Ed25519, ctx: null, data, signature);

    private static void Check(Oid algorithm, bool isOfRightSize)
    {
        if (algorithm.Value != Algorithm || !isOfRightSize)
            throw new CryptographicException("key is not a valid Ed25519 key");
    }
}
