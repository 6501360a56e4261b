using System.Formats.Asn1;
using System.Text;

namespace KvStore.Grpc;

/// <summary>
/// The name of a certificate's subject or issuer (RFC 5280, section 4.1.2.4): a sequence of sets of values.
/// </summary>
internal static class DistinguishedName
{
    private const string CommonNameOid = "2.5.4.3";

    /// <summary>
    /// The last common name, as in Go's x509; null if there is none. Multi-valued RDNs are searched too.
    /// </summary>
    /// <exception cref="AsnContentException">The data is not a name, or a value in it is not text.</exception>
    public static string? CommonName(ReadOnlyMemory<byte> der)
    {
        string? name = null;
        var sets = new AsnReader(der, AsnEncodingRules.DER).ReadSequence();
        while (sets.HasData)
        {
            var values = sets.ReadSetOf();
            while (values.HasData)
            {
                var pair = values.ReadSequence();
                var type = pair.ReadObjectIdentifier();
                var text = ReadText(pair);
                if (type == CommonNameOid)
                    name = text;
            }
        }

        return name;
    }

    private static string ReadText(AsnReader reader)
    {
        var tag = reader.PeekTag();
        var bytes = reader.PeekContentBytes().Span;
        if (tag.TagClass != TagClass.Universal || tag.IsConstructed)
            throw new AsnContentException("a value in the name is not text");
        return (UniversalTagNumber)tag.TagValue switch
        {
            UniversalTagNumber.UTF8String => Utf8(bytes),
            UniversalTagNumber.PrintableString => Ascii(bytes, IsPrintable),
            UniversalTagNumber.IA5String => Ascii(bytes, char.IsAscii),
            UniversalTagNumber.NumericString => Ascii(bytes, static letter => letter is ' ' or (>= '0' and <= '9')),
            UniversalTagNumber.T61String => Encoding.Latin1.GetString(bytes),
            UniversalTagNumber.BMPString => TwoByteLetters(bytes),
            _ => throw new AsnContentException("a value in the name is not text"),
        };
    }

    private static string Utf8(ReadOnlySpan<byte> bytes) =>
        System.Text.Unicode.Utf8.IsValid(bytes)
            ? Encoding.UTF8.GetString(bytes)
            : throw new AsnContentException("a value in the name is not valid UTF-8");

    private static string Ascii(ReadOnlySpan<byte> bytes, Func<char, bool> isAllowed)
    {
        var text = Encoding.Latin1.GetString(bytes);
        return text.All(isAllowed)
            ? text
            : throw new AsnContentException("a value in the name has a character that its type does not allow");
    }

    // ASN.1's PrintableString, plus '*' and '&', which are invalid but common.
    private static bool IsPrintable(char letter) =>
        char.IsAsciiLetterOrDigit(letter) || " '()+,-./:=?*&".Contains(letter, StringComparison.Ordinal);

    private static string TwoByteLetters(ReadOnlySpan<byte> bytes)
    {
        var text = Encoding.BigEndianUnicode.GetString(bytes);
        if (
            bytes.Length % 2 != 0
            || text.Any(static letter =>
                char.IsSurrogate(letter) || letter is '\uFFFE' or '\uFFFF' or (>= '\uFDD0' and <= '\uFDEF')
            )
        )
            throw new AsnContentException("a value in the name ends within a character");
        return text.EndsWith('\0') ? text[..^1] : text;
    }
}
