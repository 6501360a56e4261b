using System.Formats.Asn1;
using System.Net;
using System.Text;

namespace KvStore.Grpc.Tests;

/// <summary>Encodes the names in certificates without validating them.</summary>
internal static class TestNames
{
    public const string CommonName = "2.5.4.3";
    public const string Organization = "2.5.4.10";
    public const string SerialNumber = "2.5.4.5";

    /// <summary>Encodes a subject with one attribute in each RDN set.</summary>
    public static byte[] Subject(params (string Oid, string Value)[] values) =>
        Sets([
            .. values.Select(value =>
                new[] { (value.Oid, UniversalTagNumber.UTF8String, Encoding.UTF8.GetBytes(value.Value)) }
            ),
        ]);

    public static byte[] Sets(params (string Oid, UniversalTagNumber Type, byte[] Value)[][] sets)
    {
        var writer = new AsnWriter(AsnEncodingRules.DER);
        using (writer.PushSequence())
        {
            foreach (var set in sets)
            {
                using (writer.PushSetOf())
                {
                    foreach (var (oid, type, value) in set)
                    {
                        using (writer.PushSequence())
                        {
                            writer.WriteObjectIdentifier(oid);
                            writer.WriteEncodedValue(Tagged((byte)type, value));
                        }
                    }
                }
            }
        }

        return writer.Encode();
    }

    /// <summary>A subjectAltName of `dns:`, `ip:`, `mail:`, `uri:` and `other:` names.</summary>
    public static byte[] Alternative(params string[] names)
    {
        var writer = new AsnWriter(AsnEncodingRules.DER);
        using (writer.PushSequence())
        {
            foreach (var name in names)
                writer.WriteEncodedValue(General(name));
        }

        return writer.Encode();
    }

    /// <summary>Encodes name constraints. An IP constraint consists of an address and a mask.</summary>
    public static byte[] Constraints(string[] permitted, string[] excluded)
    {
        var writer = new AsnWriter(AsnEncodingRules.DER);
        using (writer.PushSequence())
        {
            foreach (var (tag, rules) in new[] { (0, permitted), (1, excluded) })
            {
                if (rules.Length == 0)
                    continue;
                using (writer.PushSequence(new Asn1Tag(TagClass.ContextSpecific, tag)))
                {
                    foreach (var rule in rules)
                    {
                        using (writer.PushSequence())
                            writer.WriteEncodedValue(General(rule));
                    }
                }
            }
        }

        return writer.Encode();
    }

    private static byte[] General(string name)
    {
        var kind = name[..name.IndexOf(':', StringComparison.Ordinal)];
        var value = name[(name.IndexOf(':', StringComparison.Ordinal) + 1)..];
        return kind switch
        {
            "mail" => Tagged(0x81, Encoding.Latin1.GetBytes(value)),
            "dns" => Tagged(0x82, Encoding.Latin1.GetBytes(value)),
            "dir" => Tagged(0xA4, Subject((CommonName, value))),
            "uri" => Tagged(0x86, Encoding.Latin1.GetBytes(value)),
            "ip" => Tagged(
                0x87,
                [.. value.Split('/').SelectMany(static address => IPAddress.Parse(address).GetAddressBytes())]
            ),
            "hex" => Tagged(0x87, Convert.FromHexString(value)),
            _ => throw new ArgumentOutOfRangeException(nameof(name), name, "not a kind of name"),
        };
    }

    private static byte[] Tagged(byte tag, byte[] value) =>
        value.Length < 128
            ? [tag, (byte)value.Length, .. value]
            : [tag, 0x82, (byte)(value.Length >> 8), (byte)value.Length, .. value];
}
