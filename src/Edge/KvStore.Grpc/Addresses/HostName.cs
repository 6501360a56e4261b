using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace KvStore.Grpc;

/// <summary>
/// Checks that a host is an IP address or a name that resolvers accept. For other texts, .NET's address types throw
/// various exceptions at various times.
/// </summary>
internal static class HostName
{
    /// <summary>Maximum lengths of a DNS name, without a final dot, and of a label (RFC 1035 section 2.3.4).</summary>
    private const int LengthMax = 253;
    private const int LabelLengthMax = 63;

    /// <summary>The host to connect to, in lower case and ASCII. Null if the host is invalid.</summary>
    /// <param name="host">The host without brackets.</param>
    public static string? ToDial(string host)
    {
        if (host.Length > LengthMax + 1)
            return null;
        // Keep the case of an IPv6 zone, which is an interface's name.
        if (IsIpv6(host))
            return host.Split('%', 2) is [var address, var zone]
                ? $"{address.ToLowerInvariant()}%{zone}"
                : host.ToLowerInvariant();
        var name = ToAscii(host)?.ToLowerInvariant();
        return
            name is not null
            && !name.Contains(':', StringComparison.Ordinal)
            && (IPAddress.TryParse(name, out _) || IsDnsName(name))
            ? name
            : null;
    }

    // Refuses brackets, because .NET would also parse an address with brackets and a port.
    public static bool IsIpv6(string host) =>
        !host.Contains('[', StringComparison.Ordinal)
        && IPAddress.TryParse(host, out var address)
        && address.AddressFamily == AddressFamily.InterNetworkV6;

    /// <summary>
    /// Underscores and hyphens may be anywhere, because names of containers use them. A name of only digits and dots is
    /// a wrong IPv4 address, which resolvers do not look up. .NET's type for URLs also throws for a few other names,
    /// such as `a1.b1._`.
    /// </summary>
    private static bool IsDnsName(string name)
    {
        var relative = name.EndsWith('.') ? name[..^1] : name;
        return relative.Length <= LengthMax
            && relative
                .Split('.')
                .All(static label =>
                    label.Length is > 0 and <= LabelLengthMax
                    && label.All(static c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_')
                )
            && !relative.All(static c => char.IsAsciiDigit(c) || c == '.')
            && Uri.TryCreate("http://" + name, UriKind.Absolute, out _);
    }

    private static string? ToAscii(string host)
    {
        if (host.All(char.IsAscii))
            return host;
        // This character stands for text that could not be decoded, which IdnMapping would encode like a letter.
        if (host.EnumerateRunes().Contains(Rune.ReplacementChar))
            return null;
        try
        {
            return new IdnMapping().GetAscii(host);
        }
        catch (ArgumentException)
        {
            return null;
        }
    }
}
