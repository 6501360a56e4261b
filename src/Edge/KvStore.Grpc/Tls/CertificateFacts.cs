using System.Formats.Asn1;

namespace KvStore.Grpc;

/// <summary>
/// The content of a certificate (RFC 5280, section 4), parsed as strictly as in Go: a certificate that Go cannot parse
/// is refused here, too. Immutable after reading.
/// </summary>
internal sealed class CertificateFacts
{
    private const int SignCertificatesBit = 5;
    private const string AuthorityInformationOid = "1.3.6.1.5.5.7.1.1";

    private static readonly Asn1Tag _versionTag = new(TagClass.ContextSpecific, 0, isConstructed: true);
    private static readonly Asn1Tag _issuerIdTag = new(TagClass.ContextSpecific, 1);
    private static readonly Asn1Tag _subjectIdTag = new(TagClass.ContextSpecific, 2);
    private static readonly Asn1Tag _extensionsTag = new(TagClass.ContextSpecific, 3, isConstructed: true);
    private static readonly Asn1Tag _keyIdTag = new(TagClass.ContextSpecific, 0);

    private CertificateFacts() { }

    public ReadOnlyMemory<byte> Raw { get; private set; }

    /// <summary>The part that the issuer signed.</summary>
    public ReadOnlyMemory<byte> Signed { get; private set; }

    public ReadOnlyMemory<byte> Signature { get; private set; }

    public ReadOnlyMemory<byte> SignatureAlgorithm { get; private set; }

    public int Version { get; private set; }

    public ReadOnlyMemory<byte> Serial { get; private set; }

    /// <summary>The issuer's encoded name, compared byte for byte, as in Go.</summary>
    public ReadOnlyMemory<byte> Issuer { get; private set; }

    public ReadOnlyMemory<byte> Subject { get; private set; }

    public string? CommonName { get; private set; }

    public DateTimeOffset NotBefore { get; private set; }

    public DateTimeOffset NotAfter { get; private set; }

    public CertificateKey Key { get; private set; } = null!;

    /// <summary>Whether this is a CA certificate; null if the certificate does not say so.</summary>
    public bool? IsAuthority { get; private set; }

    /// <summary>How many further CAs may be below this one in a chain; null for any number.</summary>
    public long? AuthoritiesBelowMax { get; private set; }

    public bool MaySignCertificates { get; private set; } = true;

    /// <summary>The extended key usages; empty means that all are allowed.</summary>
    public IReadOnlyList<string> Usages { get; private set; } = [];

    /// <summary>The subject alternative names; null if the extension is missing.</summary>
    public AlternativeNames? Names { get; private set; }

    public ReadOnlyMemory<byte> EncodedNames { get; private set; }

    public NameConstraints? Constraints { get; private set; }

    public PolicyRules Policies { get; } = new();

    public ReadOnlyMemory<byte> SubjectKeyId { get; private set; }

    public ReadOnlyMemory<byte> AuthorityKeyId { get; private set; }

    /// <summary>True if the certificate has a critical extension that this code does not know.</summary>
    public bool HasUnknownCritical { get; private set; }

    public bool IsSelfIssued => Subject.Span.SequenceEqual(Issuer.Span);

    /// <exception cref="InvalidDataException">The data is not a certificate, or Go refuses to parse it.</exception>
    public static CertificateFacts Read(ReadOnlyMemory<byte> der)
    {
        try
        {
            var facts = new CertificateFacts { Raw = der };
            var file = new AsnReader(der, AsnEncodingRules.DER);
            var certificate = file.ReadSequence();
            file.ThrowIfNotEmpty();
            facts.Signed = certificate.PeekEncodedValue();
            var body = certificate.ReadSequence();
            facts.SignatureAlgorithm = certificate.ReadEncodedValue();
            facts.Signature = ReadWholeBytes(certificate);
            facts.ReadBody(body);
            return facts;
        }
        catch (AsnContentException malformed)
        {
            throw new InvalidDataException($"x509: malformed certificate: {malformed.Message}", malformed);
        }
    }

    /// <summary>Reads a key or signature: a bit string that consists of whole bytes.</summary>
    public static ReadOnlyMemory<byte> ReadWholeBytes(AsnReader reader) =>
        reader.ReadBitString(out var unused) is var bytes && unused == 0
            ? bytes
            : throw new AsnContentException("a key or signature does not end with a whole byte");

    private void ReadBody(AsnReader body)
    {
        Version = 1;
        if (body.PeekTag() == _versionTag)
            Version =
                body.ReadSequence(_versionTag).TryReadInt32(out var version) && version is >= 0 and <= 2
                    ? version + 1
                    : throw new AsnContentException("invalid version");
        Serial = body.ReadIntegerBytes(); // may be negative: old tools create such numbers, and etcd accepts them
        if (!body.ReadEncodedValue().Span.SequenceEqual(SignatureAlgorithm.Span))
            throw new AsnContentException("inner and outer signature algorithm identifiers don't match");
        Issuer = body.ReadEncodedValue();
        DistinguishedName.CommonName(Issuer);
        var validity = body.ReadSequence();
        NotBefore = ReadTime(validity);
        NotAfter = ReadTime(validity);
        Subject = body.ReadEncodedValue();
        CommonName = DistinguishedName.CommonName(Subject);
        Key = CertificateKey.Read(body.ReadEncodedValue());
        if (Version > 1)
        {
            Skip(body, _issuerIdTag);
            Skip(body, _subjectIdTag);
        }

        if (Version == 3 && body.HasData && body.PeekTag() == _extensionsTag)
            ReadExtensions(body.ReadSequence(_extensionsTag).ReadSequence());
    }

    private void ReadExtensions(AsnReader extensions)
    {
        var seen = new HashSet<string>();
        while (extensions.HasData)
        {
            var extension = extensions.ReadSequence();
            var oid = extension.ReadObjectIdentifier();
            var isCritical = extension.PeekTag() == Asn1Tag.Boolean && extension.ReadBoolean();
            if (!seen.Add(oid))
                throw new AsnContentException($"certificate contains duplicate extension with OID \"{oid}\"");
            if (!ReadExtension(oid, extension.ReadOctetString(), isCritical) && isCritical)
                HasUnknownCritical = true;
        }
    }

    /// <summary>Reads one extension. False if it is unknown or has unknown content.</summary>
    private bool ReadExtension(string oid, ReadOnlyMemory<byte> content, bool isCritical)
    {
        var value = new AsnReader(content, AsnEncodingRules.DER);
        switch (oid)
        {
            case "2.5.29.14":
                MustNotBeCritical(isCritical, "subject key identifier");
                SubjectKeyId = value.ReadOctetString();
                return true;
            case "2.5.29.15":
                var bits = value.ReadBitString(out _);
                // A key usage without any bit set counts as missing.
                MaySignCertificates =
                    bits.AsSpan().IndexOfAnyExcept((byte)0) < 0 || (bits[0] & (0x80 >> SignCertificatesBit)) != 0;
                return true;
            case "2.5.29.17":
                Names = AlternativeNames.Read(content);
                EncodedNames = content;
                return !Names.IsEmpty;
            case "2.5.29.19":
                ReadBasicConstraints(value.ReadSequence());
                return true;
            case "2.5.29.30":
                Constraints = NameConstraints.Read(content);
                return !Constraints.HasUnknown;
            case "2.5.29.31":
                value.ReadSequence(); // addresses of revocation lists, which are never downloaded
                return true;
            case "2.5.29.32":
                Policies.ReadPolicies(value);
                return true;
            case "2.5.29.33":
                Policies.ReadMappings(value);
                return true;
            case "2.5.29.35":
                MustNotBeCritical(isCritical, "authority key identifier");
                var identifier = value.ReadSequence();
                if (identifier.HasData && identifier.PeekTag() == _keyIdTag)
                    AuthorityKeyId = identifier.ReadOctetString(_keyIdTag);
                return true;
            case "2.5.29.36":
                Policies.ReadConstraints(value);
                return true;
            case "2.5.29.37":
                Usages = ReadUsages(value.ReadSequence());
                return true;
            case "2.5.29.54":
                Policies.ReadInhibitAny(value);
                return true;
            case AuthorityInformationOid:
                MustNotBeCritical(isCritical, "authority info access");
                value.ReadSequence(); // addresses of issuers, which are never downloaded
                return true;
            default:
                return false;
        }
    }

    private void ReadBasicConstraints(AsnReader constraints)
    {
        IsAuthority = constraints.HasData && constraints.PeekTag() == Asn1Tag.Boolean && constraints.ReadBoolean();
        if (constraints.HasData && constraints.PeekTag() == Asn1Tag.Integer)
            AuthoritiesBelowMax =
                constraints.TryReadInt64(out var below) && below >= 0
                    ? below
                    : throw new AsnContentException("invalid basic constraints");
    }

    private static List<string> ReadUsages(AsnReader usages)
    {
        var found = new List<string>();
        while (usages.HasData)
            found.Add(usages.ReadObjectIdentifier());
        return found;
    }

    private static void MustNotBeCritical(bool isCritical, string what)
    {
        if (isCritical)
            throw new AsnContentException($"{what} incorrectly marked critical");
    }

    private static DateTimeOffset ReadTime(AsnReader reader)
    {
        if (reader.PeekTag() == Asn1Tag.UtcTime)
            return reader.ReadUtcTime();
        return reader.PeekContentBytes().Length == "yyyyMMddhhmmssZ".Length
            ? reader.ReadGeneralizedTime()
            : throw new AsnContentException("malformed GeneralizedTime");
    }

    private static void Skip(AsnReader reader, Asn1Tag tag)
    {
        if (reader.HasData && reader.PeekTag().HasSameClassAndValue(tag))
            reader.ReadEncodedValue();
    }
}
