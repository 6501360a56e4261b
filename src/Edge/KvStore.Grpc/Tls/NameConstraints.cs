using System.Formats.Asn1;
using System.Net;

namespace KvStore.Grpc;

/// <summary>
/// The names for which a CA may sign certificates (RFC 5280, section 4.2.1.10). An empty permitted list allows all
/// names, an empty excluded list forbids none.
/// </summary>
internal sealed class NameConstraints
{
    /// <summary>
    /// Maximum number of comparisons for one certificate. Without it, long lists of names and constraints could keep a
    /// processor busy.
    /// </summary>
    private const int ComparisonsMax = 250_000;

    private static readonly Asn1Tag _permittedTag = new(TagClass.ContextSpecific, 0, isConstructed: true);
    private static readonly Asn1Tag _excludedTag = new(TagClass.ContextSpecific, 1, isConstructed: true);

    private readonly Subtrees _permitted = new(isExcluded: false);
    private readonly Subtrees _excluded = new(isExcluded: true);

    /// <summary>Whether there are constraints for kinds of names that are not checked here.</summary>
    public bool HasUnknown => _permitted.HasUnknown || _excluded.HasUnknown;

    /// <exception cref="AsnContentException">The extension is not a valid set of constraints.</exception>
    public static NameConstraints Read(ReadOnlyMemory<byte> der)
    {
        var constraints = new NameConstraints();
        var reader = new AsnReader(der, AsnEncodingRules.DER);
        var lists = reader.ReadSequence();
        reader.ThrowIfNotEmpty();
        if (lists.HasData && lists.PeekTag() == _permittedTag)
            constraints._permitted.Read(lists.ReadSequence(_permittedTag));
        if (lists.HasData && lists.PeekTag() == _excludedTag)
            constraints._excluded.Read(lists.ReadSequence(_excludedTag));
        lists.ThrowIfNotEmpty();
        return constraints._permitted.IsEmpty && constraints._excluded.IsEmpty
            ? throw new AsnContentException("the name constraints are empty")
            : constraints;
    }

    /// <summary>Null if a certificate below this CA may have these names, else the reason.</summary>
    public string? Refusal(AlternativeNames names)
    {
        var count = names.Hosts.Count + names.Addresses.Count + names.Mailboxes.Count + names.Uris.Count;
        if ((long)count * (_permitted.Count + _excluded.Count) > ComparisonsMax)
            return "too many names and constraints";
        return Refusal(
            "IP address",
            names.Addresses,
            static (address, trees) => trees.Addresses.Exists(range => range.Covers(address)),
            static trees => trees.Addresses.Count
        )
            ?? Refusal(
                "DNS name",
                names.Hosts,
                static (host, trees) => IsDomain(host) ? trees.CoversHost(host) : null,
                static trees => trees.Hosts.Count
            )
            ?? Refusal(
                "URI",
                names.Uris,
                static (uri, trees) =>
                    HostOf(uri) is { } host ? trees.UriHosts.Exists(rule => CoversDomain(rule, host)) : null,
                static trees => trees.UriHosts.Count
            )
            ?? Refusal(
                "email address",
                names.Mailboxes,
                static (mailbox, trees) => trees.CoversMailbox(mailbox),
                static trees => trees.Mailboxes.Count
            );
    }

    /// <summary>
    /// Checks names of one kind. If <paramref name="covers"/> returns null, the name cannot be compared and is refused.
    /// </summary>
    private string? Refusal<T>(
        string kind,
        IReadOnlyList<T> names,
        Func<T, Subtrees, bool?> covers,
        Func<Subtrees, int> rules
    )
    {
        foreach (var name in names)
        {
            if (covers(name, _permitted) is not { } isPermitted || covers(name, _excluded) is not { } isExcluded)
                return $"{kind} \"{name}\" cannot be matched against constraints";
            if (!isPermitted && rules(_permitted) > 0)
                return $"{kind} \"{name}\" is not permitted by any constraint";
            if (isExcluded)
                return $"{kind} \"{name}\" is excluded by a constraint";
        }

        return null;
    }

    /// <summary>
    /// Whether the text consists of labels of visible characters with single dots between them. An empty text is also a
    /// domain.
    /// </summary>
    private static bool IsDomain(string domain) =>
        domain.Length == 0
        || (domain.All(static letter => letter is > ' ' and < (char)127) && !domain.Split('.').Contains(""));

    /// <summary>
    /// Matches the domain itself and its subdomains. A rule that begins with a dot matches only subdomains.
    /// </summary>
    private static bool CoversDomain(string rule, string domain)
    {
        if (rule.Length == 0)
            return true;
        if (!domain.EndsWith(rule, StringComparison.OrdinalIgnoreCase))
            return false;
        if (rule[0] == '.')
            return domain.Length > rule.Length;
        return domain.Length == rule.Length || domain[^(rule.Length + 1)] == '.';
    }

    /// <summary>
    /// The host of a URI. Null if it has none or has an address instead, because constraints for domains do not apply
    /// to these.
    /// </summary>
    private static string? HostOf(string uri)
    {
        var start = uri.IndexOf("//", StringComparison.Ordinal);
        if (start < 0 || uri.AsSpan(0, start).IndexOfAny("/?#") >= 0)
            return null;
        var authority = uri[(start + 2)..];
        var end = authority.AsSpan().IndexOfAny("/?#");
        authority = end < 0 ? authority : authority[..end];
        authority = authority[(authority.LastIndexOf('@') + 1)..];
        var colon = authority.IndexOf(':', StringComparison.Ordinal);
        var host = colon < 0 ? authority : authority[..colon];
        return host.Length == 0 || host[0] == '[' || AlternativeNames.TryReadAddress(host, out _) || !IsDomain(host)
            ? null
            : host;
    }

    private readonly record struct AddressRange(byte[] Address, byte[] Mask)
    {
        public bool Covers(IPAddress candidate)
        {
            var bytes = candidate.GetAddressBytes();
            if (bytes.Length != Address.Length)
                return false;
            for (var i = 0; i < bytes.Length; i++)
            {
                if ((bytes[i] & Mask[i]) != (Address[i] & Mask[i]))
                    return false;
            }

            return true;
        }
    }

    private sealed class Subtrees(bool isExcluded)
    {
        private const int MailTag = 1;
        private const int HostTag = 2;
        private const int UriTag = 6;
        private const int AddressTag = 7;

        public List<string> Hosts { get; } = [];

        public List<string> UriHosts { get; } = [];

        public List<string> Mailboxes { get; } = [];

        public List<AddressRange> Addresses { get; } = [];

        public bool HasUnknown { get; private set; }

        public int Count => Hosts.Count + UriHosts.Count + Mailboxes.Count + Addresses.Count;

        public bool IsEmpty => Count == 0 && !HasUnknown;

        public void Read(AsnReader reader)
        {
            while (reader.HasData)
            {
                var tree = reader.ReadSequence();
                Add(tree.PeekTag(), tree.PeekContentBytes().Span);
            }
        }

        public bool CoversHost(string host) =>
            Hosts.Exists(rule => CoversDomain(rule, host) || IsUnderWildcard(rule, host));

        public bool? CoversMailbox(string mailbox)
        {
            var at = mailbox.LastIndexOf('@');
            // A quoted part before the '@' can be written in several ways, so it cannot be compared.
            if (at <= 0 || mailbox.AsSpan(0, at).IndexOfAny("\"\\@ ") >= 0 || !IsDomain(mailbox[(at + 1)..]))
                return null;
            var host = mailbox[(at + 1)..];
            return Mailboxes.Exists(rule =>
                rule.Contains('@', StringComparison.Ordinal)
                    ? rule[..rule.LastIndexOf('@')] == mailbox[..at]
                        && rule[(rule.LastIndexOf('@') + 1)..].Equals(host, StringComparison.OrdinalIgnoreCase)
                    : CoversDomain(rule, host) && (rule.Length == 0 || rule[0] == '.' || rule.Length == host.Length)
            );
        }

        // "*.example.com" also covers "secret.example.com". If that name is excluded, the wildcard is excluded, too.
        private bool IsUnderWildcard(string rule, string host) =>
            isExcluded
            && host.StartsWith('*')
            && rule.IndexOf('.', StringComparison.Ordinal) is >= 0 and var dot
            && host.IndexOf('.', StringComparison.Ordinal) is >= 0 and var rest
            && rule.AsSpan(dot).Equals(host.AsSpan(rest), StringComparison.OrdinalIgnoreCase);

        private void Add(Asn1Tag tag, ReadOnlySpan<byte> bytes)
        {
            if (tag.TagClass != TagClass.ContextSpecific || tag.IsConstructed)
                tag = default;
            switch (tag.TagValue)
            {
                case HostTag:
                    Hosts.Add(Domain(bytes));
                    break;
                case UriTag:
                    UriHosts.Add(
                        Domain(bytes) is var host && !AlternativeNames.TryReadAddress(host, out _)
                            ? host
                            : throw new AsnContentException("a URI constraint contains an address")
                    );
                    break;
                case MailTag:
                    Mailboxes.Add(
                        AlternativeNames.Text(bytes) is var mailbox && mailbox.Contains('@', StringComparison.Ordinal)
                            ? mailbox
                            : Domain(bytes)
                    );
                    break;
                case AddressTag:
                    Addresses.Add(Range(bytes));
                    break;
                default:
                    HasUnknown = true;
                    break;
            }
        }

        private static string Domain(ReadOnlySpan<byte> bytes) =>
            AlternativeNames.Text(bytes) is var rule && IsDomain(rule.StartsWith('.') ? rule[1..] : rule)
                ? rule
                : throw new AsnContentException("a constraint is not a valid domain");

        private static AddressRange Range(ReadOnlySpan<byte> bytes)
        {
            var half = bytes.Length / 2;
            var mask = bytes[half..];
            if (bytes.Length is not (8 or 32) || !IsMask(mask))
                throw new AsnContentException("a constraint is not a valid range of addresses");
            return new AddressRange(bytes[..half].ToArray(), mask.ToArray());
        }

        private static bool IsMask(ReadOnlySpan<byte> mask)
        {
            var ones = mask.IndexOfAnyExcept((byte)0xFF);
            if (ones < 0)
                return true;
            var zeros = (byte)~mask[ones];
            return (zeros & (zeros + 1)) == 0 && mask[(ones + 1)..].IndexOfAnyExcept((byte)0) < 0;
        }
    }
}
