using System.Diagnostics.CodeAnalysis;
using System.Formats.Asn1;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace KvStore.Grpc;

/// <summary>
/// The names that a certificate is valid for (subjectAltName; RFC 5280, section 4.2.1.6). Kinds of names that TLS does
/// not use are ignored.
/// </summary>
internal sealed class AlternativeNames
{
    private const int MailTag = 1;
    private const int HostTag = 2;
    private const int UriTag = 6;
    private const int AddressTag = 7;

    private readonly List<string> _hosts = [];
    private readonly List<IPAddress> _addresses = [];
    private readonly List<string> _mailboxes = [];
    private readonly List<string> _uris = [];

    public static AlternativeNames None { get; } = new();

    public IReadOnlyList<string> Hosts => _hosts;

    public IReadOnlyList<IPAddress> Addresses => _addresses;

    public IReadOnlyList<string> Mailboxes => _mailboxes;

    public IReadOnlyList<string> Uris => _uris;

    public bool IsEmpty => _hosts.Count + _addresses.Count + _mailboxes.Count + _uris.Count == 0;

    /// <exception cref="AsnContentException">The extension is not a valid list of names.</exception>
    public static AlternativeNames Read(ReadOnlyMemory<byte> der)
    {
        var names = new AlternativeNames();
        var reader = new AsnReader(der, AsnEncodingRules.DER).ReadSequence();
        while (reader.HasData)
        {
            var tag = reader.PeekTag();
            var bytes = reader.PeekContentBytes().Span;
            reader.ReadEncodedValue();
            if (tag.TagClass == TagClass.ContextSpecific && !tag.IsConstructed)
                names.Add(tag.TagValue, bytes);
        }

        return names;
    }

    /// <summary>
    /// Whether the certificate is valid for that host name or address. A wildcard matches exactly one label, the first.
    /// </summary>
    public bool Match(string host)
    {
        var bare = host.Length >= 3 && host[0] == '[' && host[^1] == ']' ? host[1..^1] : host;
        if (TryReadAddress(HostName.IsIpv6(bare) ? bare.Split('%')[0] : bare, out var address))
            return _addresses.Contains(address);
        var isHostName = IsHostName(host.EndsWith('.') ? host[..^1] : host, isPattern: false);
        return _hosts.Exists(pattern =>
            isHostName && IsHostName(pattern, isPattern: true)
                ? MatchLabels(pattern, host.EndsWith('.') ? host[..^1] : host)
                : pattern is not ("" or ".") && pattern.Equals(host, StringComparison.OrdinalIgnoreCase)
        );
    }

    /// <summary>
    /// Accepts only the usual notation. .NET also accepts "1" and "010.0.0.1", which other programs treat as host
    /// names.
    /// </summary>
    public static bool TryReadAddress(string text, [NotNullWhen(true)] out IPAddress? address)
    {
        var isAddress =
            IPAddress.TryParse(text, out address)
            && (
                address.AddressFamily == AddressFamily.InterNetworkV6
                    ? !text.Contains('%', StringComparison.Ordinal)
                    : address.ToString() == text
            );
        address = isAddress ? Plain(address!) : null;
        return isAddress;
    }

    /// <summary>The address as a certificate has it: without a zone, and not IPv4-mapped.</summary>
    public static IPAddress Plain(IPAddress address) =>
        address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : new IPAddress(address.GetAddressBytes());

    private void Add(int tag, ReadOnlySpan<byte> bytes)
    {
        switch (tag)
        {
            case AddressTag:
                _addresses.Add(
                    bytes.Length is 4 or 16
                        ? Plain(new IPAddress(bytes))
                        : throw new AsnContentException("an address has the wrong length")
                );
                break;
            case HostTag:
                _hosts.Add(Text(bytes));
                break;
            case MailTag:
                _mailboxes.Add(Text(bytes));
                break;
            case UriTag:
                _uris.Add(Text(bytes));
                break;
        }
    }

    internal static string Text(ReadOnlySpan<byte> bytes) =>
        Ascii.IsValid(bytes)
            ? Encoding.ASCII.GetString(bytes)
            : throw new AsnContentException("a name has letters beyond ASCII");

    private static bool IsHostName(string name, bool isPattern)
    {
        var labels = name.Split('.');
        for (var i = 0; i < labels.Length; i++)
        {
            var isWildcard = isPattern && i == 0 && labels[i] == "*";
            if (!isWildcard && !IsLabel(labels[i]))
                return false;
        }

        return true;
    }

    // Also allows '_', which is invalid in host names but common.
    private static bool IsLabel(string label) =>
        label.Length > 0
        && label[0] != '-'
        && label.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_');

    private static bool MatchLabels(string pattern, string host)
    {
        if (!pattern.StartsWith("*.", StringComparison.Ordinal))
            return pattern.Equals(host, StringComparison.OrdinalIgnoreCase);
        var dot = host.IndexOf('.', StringComparison.Ordinal);
        return dot > 0 && host.AsSpan(dot).Equals(pattern.AsSpan(1), StringComparison.OrdinalIgnoreCase);
    }
}
