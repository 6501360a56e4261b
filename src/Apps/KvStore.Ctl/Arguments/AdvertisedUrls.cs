using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>Chooses the URLs at which `top` and the console may call a member that is not in `--endpoints`.</summary>
internal static class AdvertisedUrls
{
    /// <summary>The error if --endpoints use TLS, but a member advertises only clear-text URLs.</summary>
    public const string NoneWithTls = "the member advertises no address with TLS";

    /// <summary>
    /// The member's client URLs that may be called. If all given endpoints use TLS, so must these, to protect passwords
    /// and tokens. URLs that other members advertise too (a load balancer) may lead to any member, so they are the last
    /// resort.
    /// </summary>
    public static string[] Usable(Member member, IEnumerable<Member> cluster, IEnumerable<string> givenEndpoints)
    {
        var needsTls = givenEndpoints.All(IsEncrypted);
        var safe = member.ClientURLs.Where(url => !needsTls || IsEncrypted(url)).ToArray();
        var ofOthers = cluster.Where(other => other.ID != member.ID).SelectMany(static other => other.ClientURLs);
        var own = safe.Except(ofOthers).ToArray();
        return own.Length > 0 ? own : safe;
    }

    private static bool IsEncrypted(string endpoint) =>
        endpoint.StartsWith("https:", StringComparison.OrdinalIgnoreCase)
        || endpoint.StartsWith("unixs:", StringComparison.OrdinalIgnoreCase);
}
