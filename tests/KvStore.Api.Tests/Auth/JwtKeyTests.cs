using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace KvStore.Api.Tests;

/// <summary>Loads JWT keys from files in the formats that operators use.</summary>
public sealed class JwtKeyTests
{
    // The first example of RFC 8032, section 7.1, in the forms of RFC 8410.
    private const string Ed25519Private =
        "-----BEGIN PRIVATE KEY-----\nMC4CAQAwBQYDK2VwBCIEIJ1hsZ3v/VpguoRK9JLsLMREScVpezJpGXA7rAMcrn9g\n-----END PRIVATE KEY-----\n";
    private const string Ed25519Public =
        "-----BEGIN PUBLIC KEY-----\nMCowBQYDK2VwAyEA11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=\n-----END PUBLIC KEY-----\n";
    private static readonly byte[] _data = "what is signed"u8.ToArray();

    /// <summary>etcd's documentation names a certificate as the public key.</summary>
    [Theory]
    [InlineData("RS256")]
    [InlineData("ES256")]
    public void PublicKey_AsACertificate_VerifiesWhatItsKeySigned(string method)
    {
        using var algorithm =
            method == "RS256" ? (AsymmetricAlgorithm)RSA.Create(2048) : ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = algorithm is RSA rsa
            ? new CertificateRequest("CN=tokens", rsa, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
            : new CertificateRequest("CN=tokens", (ECDsa)algorithm, HashAlgorithmName.SHA256);
        using var certificate = request.CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        var key = algorithm.ExportPkcs8PrivateKeyPem();
        var pem = certificate.ExportCertificatePem();
        foreach (
            var form in new[]
            {
                pem,
                "\uFEFFsubject=CN = tokens\r\n" + pem.ReplaceLineEndings("\r\n"),
                pem.Replace("CERTIFICATE", "TRUSTED CERTIFICATE", StringComparison.Ordinal),
            }
        )
        {
            using var both = JwtKey.Load(method, Encoding.UTF8.GetBytes(form), Encoding.ASCII.GetBytes(key));
            using var verifying = JwtKey.Load(method, Encoding.UTF8.GetBytes(form), privateKey: null);
            verifying.Verifies(_data, both.Sign(_data)).Should().BeTrue();
            verifying.CanSign.Should().BeFalse();
        }

        using var saved = JwtKey.Load(
            method,
            Encoding.UTF8.GetBytes(pem),
            [.. Encoding.Unicode.Preamble, .. Encoding.Unicode.GetBytes(key)]
        );
        saved.Verifies(_data, saved.Sign(_data)).Should().BeTrue("a key may be saved as UTF-16");
    }

    /// <summary>The expected value is the signature of the empty message in RFC 8032, section 7.1.</summary>
    [Fact]
    public void EdDsa_SignsAsItsRfcHasIt_AndVerifies()
    {
        using var signing = JwtKey.Load("EdDSA", Bytes(Ed25519Public), Bytes(Ed25519Private));
        using var verifying = JwtKey.Load("EdDSA", Bytes(Ed25519Public), privateKey: null);
        Convert
            .ToHexString(signing.Sign([]))
            .Should()
            .Be(
                "E5564300C360AC729086E2CC806E828A84877F1EB8E5D974D873E065224901555FB8821590A33BACC61E39701CF9B46BD25BF5F0595BBE24655141438E7A100B"
            );
        var signature = signing.Sign(_data);
        verifying.Verifies(_data, signature).Should().BeTrue();
        signature[0] ^= 1;
        verifying.Verifies(_data, signature).Should().BeFalse();
        verifying.Verifies(_data, signature[1..]).Should().BeFalse();
        signing.Method.Should().Be("EdDSA");
    }

    [Fact]
    public void EdDsa_WithKeysOfAnotherKind_IsRefused()
    {
        using var elliptic = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        Invoking(() => JwtKey.Load("EdDSA", publicKey: null, Bytes(elliptic.ExportPkcs8PrivateKeyPem())))
            .Should()
            .ThrowExactly<CryptographicException>();
        Invoking(() => JwtKey.Load("EdDSA", Bytes(elliptic.ExportSubjectPublicKeyInfoPem()), privateKey: null))
            .Should()
            .ThrowExactly<CryptographicException>();
        Invoking(() => JwtKey.Load("ES256", publicKey: null, Bytes(Ed25519Private))).Should().Throw<Exception>();
        Invoking(() => JwtKey.Load("EdDSA", null, null))
            .Should()
            .ThrowExactly<ArgumentException>()
            .Which.Message.Should()
            .Be("auth: missing key data");
    }

    private static byte[] Bytes(string pem) => Encoding.ASCII.GetBytes(pem);
}
