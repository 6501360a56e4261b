using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Fuzzes the certificate checks. The fuzz input is split into parts, and the first part says what the rest are: a
/// chain, name constraints with names, a revocation list, or a file of certificates.
/// </summary>
public sealed class CertificatesTarget : FuzzTarget
{
    public override IEnumerable<string> Words => ["example.com", "*.", "://", "@", "[::1]", "-----BEGIN ", "-----END "];

    public override IEnumerable<byte[]> StartingInputs()
    {
        // Adds one seed input for each kind of certificate defect, with the defect in the intermediate CA.
        foreach (
            var made in Faults
                .All.Select(static (_, i) => ChainCase.Of((3 * i) + 1))
                .Where(static made => !made.Story.Contains("unreadable", StringComparison.Ordinal))
        )
        {
            if (
                Parts.Join([
                    [(byte)'c'],
                    .. made.Sent,
                    .. made.Trusted,
                ])
                    is { Length: < 2000 } input
                && Read(input)
            )
                yield return input;
        }

        string[] rules = ["dns:.example.com", "mail:a@example.com", "uri:example.com", "ip:10.0.0.0/255.0.0.0"];
        var names = TestNames.Alternative(
            "dns:*.example.com",
            "mail:a@example.com",
            "uri:spiffe://example.com/a",
            "ip:10.1.2.3"
        );
        yield return Parts.Join(
            [(byte)'n'],
            TestNames.Constraints(rules, ["dns:b.example.org"]),
            names,
            "a.example.com"u8.ToArray()
        );

        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var list = new CertificateRevocationListBuilder();
        list.AddEntry([1, 2]);
        var der = list.Build(
            new X500DistinguishedName("CN=ca"),
            X509SignatureGenerator.CreateForECDsa(key),
            1,
            DateTimeOffset.UtcNow.AddDays(1),
            HashAlgorithmName.SHA256,
            X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier([1])
        );
        yield return Parts.Join([(byte)'r'], der);
        yield return Parts.Join("r", PemEncoding.WriteString("X509 CRL", der));
        yield return Parts.Join("p", PemEncoding.WriteString("CERTIFICATE", ChainCase.Of(ChainCase.Plain).Trusted[0]));
    }

    protected override bool Read(byte[] input)
    {
        try
        {
            return Parts.Split(input) switch
            {
                [[(byte)'c'], .. { Count: > 1 and < 10 } chain] => CheckChain(
                    chain.ConvertAll(static der => CertificateFacts.Read(der))
                ),
                [[(byte)'n'], var constraints, var names, var host] => CheckNames(
                    constraints,
                    names,
                    Encoding.Latin1.GetString(host)
                ),
                [[(byte)'r'], var list] => RevocationList.Parse(list).Count > 0,
                [[(byte)'p'], var file] => CheckFile(Encoding.Latin1.GetString(file)),
                _ => false,
            };
        }
        catch (InvalidDataException)
        {
            return false;
        }
    }

    /// <summary>
    /// A mutated certificate fails the signature check, so the checks that come after it are also called directly.
    /// </summary>
    private static bool CheckChain(List<CertificateFacts> chain)
    {
        PolicyRules.Allow(chain);
        CertificateNames.HostRefusal(chain[0], "a.example.com");
        foreach (var issuer in chain[1..])
            issuer.Constraints?.Refusal(chain[0].Names ?? AlternativeNames.None);
        CertificateCheck.Refusal(
            chain[0],
            chain[1..^1],
            new TrustedCertificates(chain[^1..]),
            revoked: null,
            CertificateRole.Client,
            host: null,
            chain[0].NotBefore
        );
        return true;
    }

    private static bool CheckNames(byte[] encodedConstraints, byte[] encodedNames, string host)
    {
        (NameConstraints Constraints, AlternativeNames Names) read;
        try
        {
            read = (NameConstraints.Read(encodedConstraints), AlternativeNames.Read(encodedNames));
        }
        catch (AsnContentException)
        {
            return false;
        }

        read.Names.Match(host);
        return read.Constraints.Refusal(read.Names) is null;
    }

    /// <summary>
    /// Parses a PEM file, and compares our fields of each certificate with the fields that OpenSSL reads.
    /// </summary>
    private static bool CheckFile(string text)
    {
        try
        {
            var certificates = PemCertificates.Parse(text);
            foreach (var certificate in certificates)
            {
                using (certificate)
                {
                    var facts = CertificateFacts.Read(certificate.RawDataMemory);
                    Assert.Equal(certificate.SubjectName.RawData, facts.Subject.ToArray());
                    Assert.Equal(certificate.SerialNumberBytes.ToArray(), facts.Serial.ToArray());
                    Assert.Equal(CertificateNames.CommonName(certificate), facts.CommonName);
                }
            }

            return certificates.Count > 0;
        }
        catch (CryptographicException)
        {
            return false;
        }
    }
}
