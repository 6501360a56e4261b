using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Tests the storing of a certificate's private key, which only Windows needs. The certificate must keep its key;
/// whether Windows accepts the result is not tested.
/// </summary>
public sealed class StoredKeyTests
{
    [Fact]
    public void Certificate_WithAStoredKey_SignsAsBefore()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var made = new CertificateRequest("CN=client", key, HashAlgorithmName.SHA256).CreateSelfSigned(
            DateTimeOffset.UnixEpoch,
            DateTimeOffset.UtcNow
        );

        using var stored = CertificatePair.WithStoredKey(
            X509Certificate2.CreateFromPem(made.ExportCertificatePem(), key.ExportPkcs8PrivateKeyPem())
        );

        stored.Thumbprint.Should().Be(made.Thumbprint);
        byte[] data = [1];
        key.VerifyData(
                data,
                stored.GetECDsaPrivateKey()!.SignData(data, HashAlgorithmName.SHA256),
                HashAlgorithmName.SHA256
            )
            .Should()
            .BeTrue();
    }
}
