using System.Net;
using KvStore.Grpc;

namespace KvStore.Server;

/// <summary>
/// For the feature gate SetMemberLocalAddr: a member connects to other members from the address that it advertises. On
/// a machine with several addresses, firewalls and certificates may allow only that one.
/// </summary>
internal static class OwnPeerAddress
{
    /// <summary>The first advertised URL with an IP address that other machines can reach, or null.</summary>
    public static IPAddress? Of(IReadOnlyList<string> advertised)
    {
        foreach (var text in advertised)
        {
            if (!MemberUrl.TryReadOwn(text, out var url, out _) || !IPAddress.TryParse(url.Host, out var address))
                continue;
            var isWildcard = address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any);
            if (!IPAddress.IsLoopback(address) && !isWildcard)
                return address;
        }

        return null;
    }
}
