using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Ways in which a certificate can be unusual or invalid. A table recorded from a real etcd says which of them cause a
/// refusal.
/// </summary>
internal static class Faults
{
    private const string BasicConstraints = "2.5.29.19";
    private const string KeyUsage = "2.5.29.15";
    private const string ExtendedUsage = "2.5.29.37";
    private const string Names = "2.5.29.17";
    private const string Constraints = "2.5.29.30";
    private const string SubjectKey = "2.5.29.14";
    private const string AuthorityKey = "2.5.29.35";
    private const string Policies = "2.5.29.32";
    private const string PolicyConstraints = "2.5.29.36";
    private const string AnyPolicy = "2.5.29.32.0";
    private const string Unknown = "1.3.6.1.4.1.99999.1";

    /// <summary>
    /// All faults with their names. A fault named `unreadable` must not be applied to a trusted certificate, or Go's
    /// server does not start.
    /// </summary>
    public static IReadOnlyList<(string Name, Action<Blueprint> Apply)> All { get; } =
    [
        ("expired", print => print.To = DateTimeOffset.UtcNow.AddHours(-1)),
        ("not yet valid", print => print.From = DateTimeOffset.UtcNow.AddDays(300)),
        ("for servers", print => Usage(print, Blueprint.Server)),
        ("for clients", print => Usage(print, Blueprint.Client)),
        ("for both", print => Usage(print, Blueprint.Server, Blueprint.Client)),
        ("for any use", print => Usage(print, "2.5.29.37.0")),
        ("for any use and servers", print => Usage(print, "2.5.29.37.0", Blueprint.Server)),
        ("for mail", print => Usage(print, "1.3.6.1.5.5.7.3.4")),
        ("for an unknown use", print => Usage(print, Unknown)),
        ("for no use", print => print.Set(ExtendedUsage, false, [0x30, 0])),
        ("critically for clients", print =>
            print.Set(new X509EnhancedKeyUsageExtension([new Oid(Blueprint.Client)], critical: true))
        ),
        ("no basic constraints", print => print.Remove(BasicConstraints)),
        ("not a CA", print => print.Set(new X509BasicConstraintsExtension(false, false, 0, critical: true))),
        ("a CA", print => print.Set(new X509BasicConstraintsExtension(true, false, 0, critical: true))),
        ("a CA, not critical", print => print.Set(new X509BasicConstraintsExtension(true, false, 0, critical: false))),
        ("no CA below", print => print.Set(new X509BasicConstraintsExtension(true, true, 0, critical: true))),
        ("one CA below", print => print.Set(new X509BasicConstraintsExtension(true, true, 1, critical: true))),
        ("version 1", print => print.Version = 1),
        ("signs certificates", print =>
            print.Set(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, critical: true))
        ),
        ("signs no certificates", print =>
            print.Set(new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true))
        ),
        ("signs only lists", print => print.Set(new X509KeyUsageExtension(X509KeyUsageFlags.CrlSign, critical: false))),
        ("no key usage bits", print => print.Set(KeyUsage, true, [3, 1, 0])),
        ("signed with SHA-1", print => print.Hash = "sha1"),
        ("signed with SHA-384", print => print.Hash = "sha384"),
        ("signed with SHA-512", print => print.Hash = "sha512"),
        ("P-384", print => print.KeyName = "p384"),
        ("P-521", print => print.KeyName = "p521"),
        ("RSA", print => print.KeyName = "rsa2048"),
        ("RSA of 1024 bits", print => print.KeyName = "rsa1024"),
        ("unreadable: brainpool", print => print.KeyName = "brainpool"),
        ("no names", print => print.Remove(Names)),
        ("an empty list of names", print => print.Set(Names, false, TestNames.Alternative())),
        ("a critical empty list of names", print => print.Set(Names, true, TestNames.Alternative())),
        ("a critical name of a directory", print => print.Set(Names, true, TestNames.Alternative("dir:somebody"))),
        ("critical names", print => print.Set(Names, true, TestNames.Alternative("dns:a.example.com"))),
        ("names elsewhere", print =>
            print.Set(Names, false, TestNames.Alternative("dns:a.example.org", "ip:192.168.1.1", "mail:a@example.org"))
        ),
        ("a wildcard", print => print.Set(Names, false, TestNames.Alternative("dns:*.example.com"))),
        ("an odd host name", print => print.Set(Names, false, TestNames.Alternative("dns:a..example.com"))),
        ("a host name with a dot behind", print =>
            print.Set(Names, false, TestNames.Alternative("dns:a.example.com."))
        ),
        ("an empty host name", print => print.Set(Names, false, TestNames.Alternative("dns:"))),
        ("a URI", print => print.Set(Names, false, TestNames.Alternative("uri:spiffe://a.example.com/ns"))),
        ("a URI without a host", print => print.Set(Names, false, TestNames.Alternative("uri:urn:uuid:1"))),
        ("a mailbox", print => print.Set(Names, false, TestNames.Alternative("mail:a@example.com"))),
        ("a mailbox that is none", print => print.Set(Names, false, TestNames.Alternative("mail:example.com"))),
        ("permits the names", print => Constrain(print, ["dns:example.com", "ip:10.0.0.0/255.0.0.0"], [])),
        ("permits what is below", print => Constrain(print, ["dns:.example.com"], [])),
        ("permits other names", print => Constrain(print, ["dns:example.org"], [])),
        ("permits other addresses", print => Constrain(print, ["ip:192.168.0.0/255.255.0.0"], [])),
        ("permits mailboxes", print => Constrain(print, ["mail:example.com"], [])),
        ("permits a mailbox", print => Constrain(print, ["mail:b@example.com"], [])),
        ("permits URIs", print => Constrain(print, ["uri:example.com"], [])),
        ("excludes the names", print => Constrain(print, [], ["dns:example.com"])),
        ("excludes a name below", print => Constrain(print, [], ["dns:secret.example.com"])),
        ("excludes the addresses", print => Constrain(print, [], ["ip:10.0.0.0/255.0.0.0"])),
        ("excludes all names", print => Constrain(print, [], ["dns:"])),
        ("permits directories", print => Constrain(print, ["dir:somebody"], [])),
        ("permits directories, not critical", print =>
            print.Set(Constraints, false, TestNames.Constraints(["dir:somebody"], []))
        ),
        ("unknown extension", print => print.Set(Unknown, false, [5, 0])),
        ("unknown critical extension", print => print.Set(Unknown, true, [5, 0])),
        ("names the key of another issuer", print => print.Set(AuthorityKey, false, [0x30, 4, 0x80, 2, 9, 9])),
        ("has another key id", print => print.Set(SubjectKey, false, [4, 2, 7, 7])),
        ("a policy", print => print.Set(Policies, false, PolicyList("1.2.3.4"))),
        ("any policy", print => print.Set(Policies, false, PolicyList(AnyPolicy))),
        ("demands a policy", print => print.Set(PolicyConstraints, true, [0x30, 3, 0x80, 1, 0])),
        ("demands a policy below", print => print.Set(PolicyConstraints, true, [0x30, 3, 0x80, 1, 1])),
        ("inhibits any policy", print => print.Set("2.5.29.54", true, [2, 1, 0])),
        ("an address of its issuer", print =>
            print.Set(
                "1.3.6.1.5.5.7.1.1",
                false,
                new X509AuthorityInformationAccessExtension(null, ["http://127.0.0.1:1/"]).RawData
            )
        ),
        ("two values in a part of the subject", print =>
            print.Subject = Join(
                print.Subject,
                TestNames.Sets([
                    (TestNames.SerialNumber, UniversalTagNumber.PrintableString, "12"u8.ToArray()),
                    (TestNames.CommonName, UniversalTagNumber.UTF8String, "root"u8.ToArray()),
                ])
            )
        ),
        ("a subject in Latin letters", print =>
            print.Subject = Value(print.Subject, UniversalTagNumber.T61String, [0xE4])
        ),
        ("a subject in two-byte letters", print =>
            print.Subject = Value(print.Subject, UniversalTagNumber.BMPString, [0, 65])
        ),
        ("another issuer's name", print => print.Issuer = TestNames.Subject((TestNames.CommonName, "nobody"))),
        ("signed by another key", print => print.Damage = static der =>
            {
                der[^1] ^= 1;
                return der;
            }),
        ("a negative serial", print => print.Serial = [0xFF, 1]),
        ("unreadable: an extension twice", print =>
            print.Extensions.AddRange([(Unknown, false, [5, 0]), (Unknown, false, [5, 0])])
        ),
        ("unreadable: a critical key id", print => print.Set(SubjectKey, true, [4, 2, 7, 7])),
        ("unreadable: a critical address of its issuer", print =>
            print.Set(
                "1.3.6.1.5.5.7.1.1",
                true,
                new X509AuthorityInformationAccessExtension(null, ["http://127.0.0.1:1/"]).RawData
            )
        ),
        ("unreadable: an address of five bytes", print =>
            print.Set(Names, false, TestNames.Alternative("hex:0102030405"))
        ),
        ("unreadable: a host name beyond ASCII", print =>
            print.Set(Names, false, TestNames.Alternative("dns:\u00e4.example.com"))
        ),
        ("unreadable: a wrong letter in the subject", print =>
            print.Subject = Value(print.Subject, UniversalTagNumber.PrintableString, "a@b"u8.ToArray())
        ),
        ("unreadable: a number in the subject", print =>
            print.Subject = Value(print.Subject, UniversalTagNumber.Integer, [1])
        ),
        ("unreadable: a subject in four-byte letters", print =>
            print.Subject = Value(print.Subject, UniversalTagNumber.UniversalString, [0, 0, 0, 65])
        ),
        ("unreadable: empty constraints", print => print.Set(Constraints, true, [0x30, 0])),
        ("unreadable: a constraint with holes", print => Constrain(print, ["ip:10.0.0.0/255.0.255.0"], [])),
        ("unreadable: a policy twice", print => print.Set(Policies, false, PolicyList("1.2.3.4", "1.2.3.4"))),
    ];

    private static void Usage(Blueprint print, params string[] usages) =>
        print.Set(
            new X509EnhancedKeyUsageExtension([.. usages.Select(static usage => new Oid(usage))], critical: false)
        );

    private static void Constrain(Blueprint print, string[] permitted, string[] excluded) =>
        print.Set(Constraints, true, TestNames.Constraints(permitted, excluded));

    private static byte[] PolicyList(params string[] policies)
    {
        var writer = new AsnWriter(AsnEncodingRules.DER);
        using (writer.PushSequence())
        {
            foreach (var policy in policies)
            {
                using (writer.PushSequence())
                    writer.WriteObjectIdentifier(policy);
            }
        }

        return writer.Encode();
    }

    private static byte[] Value(byte[] subject, UniversalTagNumber type, byte[] value) =>
        Join(subject, TestNames.Sets([(TestNames.Organization, type, value)]));

    /// <summary>Concatenates the RDN sets of two distinguished names.</summary>
    private static byte[] Join(byte[] first, byte[] second)
    {
        var writer = new AsnWriter(AsnEncodingRules.DER);
        using (writer.PushSequence())
        {
            foreach (var name in new[] { first, second })
            {
                var sets = new AsnReader(name, AsnEncodingRules.DER).ReadSequence();
                while (sets.HasData)
                    writer.WriteEncodedValue(sets.ReadEncodedValue().Span);
            }
        }

        return writer.Encode();
    }
}
