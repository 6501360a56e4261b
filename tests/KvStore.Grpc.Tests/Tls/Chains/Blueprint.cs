using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Grpc.Tests;

/// <summary>
/// An unsigned certificate whose fields can all be changed, even to invalid values that .NET's own builder would
/// refuse.
/// </summary>
internal sealed class Blueprint
{
    public const string Server = "1.3.6.1.5.5.7.3.1";
    public const string Client = "1.3.6.1.5.5.7.3.2";

    public int Version { get; set; } = 3;

    public byte[] Serial { get; set; } = [1];

    public string KeyName { get; set; } = "p256";

    /// <summary>The hash algorithm of the issuer's signature.</summary>
    public string Hash { get; set; } = "sha256";

    public byte[] Subject { get; set; } = [];

    /// <summary>The encoded issuer name. If it is null, the subject of the signing certificate is used.</summary>
    public byte[]? Issuer { get; set; }

    public DateTimeOffset From { get; set; } = DateTimeOffset.UtcNow.AddDays(-1);

    public DateTimeOffset To { get; set; } = DateTimeOffset.UtcNow.AddDays(365);

    public List<(string Oid, bool IsCritical, byte[] Value)> Extensions { get; } = [];

    /// <summary>
    /// A function that corrupts the certificate's DER bytes after signing. By default it changes nothing.
    /// </summary>
    public Func<byte[], byte[]> Damage { get; set; } = static der => der;

    public TestKey Key => TestKey.Of(KeyName);

    /// <summary>Adds the extension, replacing any extension with the same OID.</summary>
    public void Set(X509Extension extension) => Set(extension.Oid!.Value!, extension.Critical, extension.RawData);

    public void Set(string oid, bool isCritical, byte[] value)
    {
        Remove(oid);
        Extensions.Add((oid, isCritical, value));
    }

    public void Remove(string oid) => Extensions.RemoveAll(extension => extension.Oid == oid);

    public byte[] Sign(Blueprint issuer)
    {
        var algorithm = issuer.Key.Algorithm(Hash);
        var writer = new AsnWriter(AsnEncodingRules.DER);
        WriteBody(writer, algorithm, Issuer ?? issuer.Subject);
        var body = writer.Encode();
        writer.Reset();
        using (writer.PushSequence())
        {
            writer.WriteEncodedValue(body);
            writer.WriteEncodedValue(algorithm);
            writer.WriteBitString(issuer.Key.Sign(body, Hash));
        }

        return Damage(writer.Encode());
    }

    private void WriteBody(AsnWriter writer, byte[] algorithm, byte[] issuer)
    {
        using var body = writer.PushSequence();
        if (Version > 1)
        {
            using (writer.PushSequence(new Asn1Tag(TagClass.ContextSpecific, 0)))
                writer.WriteInteger(Version - 1);
        }

        writer.WriteInteger(Serial);
        writer.WriteEncodedValue(algorithm);
        writer.WriteEncodedValue(issuer);
        using (writer.PushSequence())
        {
            writer.WriteUtcTime(From);
            writer.WriteUtcTime(To);
        }

        writer.WriteEncodedValue(Subject);
        writer.WriteEncodedValue(Key.PublicKeyInfo);
        if (Version < 3 || Extensions.Count == 0)
            return;
        using (writer.PushSequence(new Asn1Tag(TagClass.ContextSpecific, 3)))
        using (writer.PushSequence())
        {
            foreach (var (oid, isCritical, value) in Extensions)
            {
                using (writer.PushSequence())
                {
                    writer.WriteObjectIdentifier(oid);
                    if (isCritical)
                        writer.WriteBoolean(true);
                    writer.WriteOctetString(value);
                }
            }
        }
    }
}
