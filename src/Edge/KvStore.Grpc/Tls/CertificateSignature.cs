using System.Security.Cryptography;
using Org.BouncyCastle.Math.EC.Rfc8032;

namespace KvStore.Grpc;

/// <summary>
/// Checks whether the key of one certificate signed another. Signatures with SHA-1 or older hashes are refused, because
/// they can be forged.
/// </summary>
internal static class CertificateSignature
{
    private const int RsaBitsMin = 1024;

    /// <summary>Null if the signature is valid, else Go's error text.</summary>
    public static string? Refusal(CertificateFacts certificate, CertificateFacts signer)
    {
        if (
            signer.IsAuthority == false
            || (signer.IsAuthority is null && signer.Version == 3)
            || !signer.MaySignCertificates
        )
            return "x509: invalid signature: parent certificate cannot sign this kind of certificate";
        var algorithm = SignatureAlgorithm.Read(certificate.SignatureAlgorithm);
        if (algorithm.Insecure is { } insecure)
            return $"x509: cannot verify signature: insecure algorithm {insecure}";
        if (algorithm.Kind == CertificateKeyKind.Other || algorithm.Kind != signer.Key.Kind)
            return "x509: cannot verify signature: algorithm unimplemented";
        try
        {
            return IsValid(certificate, signer.Key, algorithm) ? null : $"x509: {algorithm.Kind} verification failure";
        }
        catch (CryptographicException)
        {
            return $"x509: {algorithm.Kind} verification failure"; // the key cannot be used
        }
    }

    private static bool IsValid(CertificateFacts certificate, CertificateKey key, SignatureAlgorithm algorithm)
    {
        var signed = certificate.Signed.Span;
        var signature = certificate.Signature.Span;
        switch (algorithm.Kind)
        {
            case CertificateKeyKind.Rsa:
                using (var rsa = RSA.Create())
                {
                    rsa.ImportSubjectPublicKeyInfo(key.Encoded.Span, out _);
                    return key.Bits >= RsaBitsMin
                        && rsa.VerifyData(
                            signed,
                            signature,
                            algorithm.Hash,
                            algorithm.IsPss ? RSASignaturePadding.Pss : RSASignaturePadding.Pkcs1
                        );
                }

            case CertificateKeyKind.Ecdsa:
                using (var ecdsa = ECDsa.Create())
                {
                    ecdsa.ImportSubjectPublicKeyInfo(key.Encoded.Span, out _);
                    return ecdsa.VerifyData(signed, signature, algorithm.Hash, DSASignatureFormat.Rfc3279DerSequence);
                }

            case CertificateKeyKind.Ed25519:
                return signature.Length == Ed25519.SignatureSize
                    && Ed25519.Verify(
                        signature.ToArray(),
                        0,
                        key.Content.ToArray(),
                        0,
                        signed.ToArray(),
                        0,
                        signed.Length
                    );

            default:
                return false;
        }
    }
}
