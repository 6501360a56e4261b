using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>Chooses the URLs at which kvctl may call a member that is not in `--endpoints`.</summary>
internal static class AdvertisedUrls
{
    /// <summary>The error if --endpoints use TLS, but a member advertises only clear-text URLs.</summary>
    public const string NoneWithTls = "the member advertises no address with TLS";

    /// <summary>
    /// The member's <see cref="Safe"/> URLs that lead to it. URLs that other members advertise too (a load balancer)
    /// may lead to any member, so they are the last resort.
    /// </summary>
    public static string[] Usable(Member member, IEnumerable<Member> cluster, IEnumerable<string> givenEndpoints)
    {
        var safe = Safe(member, givenEndpoints);
        var ofOthers = cluster.Where(other => other.ID != member.ID).SelectMany(static other => other.ClientURLs);
        var own = safe.Except(ofOthers).ToArray();
        return own.Length > 0 ? own : safe;
    }

    /// <summary>If all given endpoints use TLS, so must a member's URLs, to protect passwords and tokens.</summary>
    public static string[] Safe(Member member, IEnumerable<string> givenEndpoints)
    {
        var needsTls = givenEndpoints.All(IsEncrypted);
        return [.. member.ClientURLs.Where(url => !needsTls || IsEncrypted(url))];
    }

    private static bool IsEncrypted(string endpoint) =>
        endpoint.StartsWith("https:", StringComparison.OrdinalIgnoreCase)
        || endpoint.StartsWith("unixs:", StringComparison.OrdinalIgnoreCase);
}
