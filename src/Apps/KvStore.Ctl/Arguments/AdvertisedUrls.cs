using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>Chooses the URLs at which `top` and the console may call a member that is not in `--endpoints`.</summary>
internal static class AdvertisedUrls
{
    /// <summary>Why a running member has no usable URL.</summary>
    public const string NoneWithTls = "the member advertises no address with TLS";

    /// <summary>
    /// A password or token that was given for TLS must not go to an advertised address in clear text.
    /// </summary>
    public static string[] Usable(Member member, IEnumerable<string> givenEndpoints) =>
        [.. givenEndpoints.All(IsEncrypted) ? member.ClientURLs.Where(IsEncrypted) : member.ClientURLs];

    private static bool IsEncrypted(string endpoint) =>
        endpoint.StartsWith("https:", StringComparison.OrdinalIgnoreCase)
        || endpoint.StartsWith("unixs:", StringComparison.OrdinalIgnoreCase);
}
