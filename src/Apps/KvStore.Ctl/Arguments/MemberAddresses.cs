using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>Chooses the advertised URLs at which kvctl may ask a particular member.</summary>
internal sealed class MemberAddresses(IReadOnlyList<string> givenEndpoints)
{
    /// <summary>The error if --endpoints use TLS, but a member advertises only clear-text URLs.</summary>
    public const string NoneWithTls = "the member advertises no address with TLS";

    /// <summary>
    /// The member's <see cref="Safe"/> URLs that lead to it. URLs that other members advertise too (a load balancer)
    /// may lead to any member, so they are the last resort.
    /// </summary>
    public string[] Advertised(Member member, IEnumerable<Member> cluster)
    {
        var safe = Safe(member);
        var ofOthers = cluster.Where(other => other.ID != member.ID).SelectMany(static other => other.ClientURLs);
        var own = safe.Except(ofOthers).ToArray();
        return own.Length > 0 ? own : safe;
    }

    /// <summary>If all given endpoints use TLS, so must a member's URLs, to protect passwords and tokens.</summary>
    public string[] Safe(Member member)
    {
        var needsTls = givenEndpoints.All(IsEncrypted);
        return [.. member.ClientURLs.Where(url => !needsTls || IsEncrypted(url))];
    }

    /// <summary>Whether a URL is a spelling of this endpoint. False if the URL is invalid.</summary>
    public static bool IsSame(EndpointName? endpoint, string url) =>
        endpoint is { } known
        && TryParse(url) is { } name
        && name.Address == known.Address
        && name.SocketPath == known.SocketPath;

    public static EndpointName? TryParse(string url)
    {
        try
        {
            return EndpointName.Parse(url);
        }
        catch (ArgumentException)
        {
            return null;
        }
    }

    private static bool IsEncrypted(string endpoint) =>
        endpoint.StartsWith("https:", StringComparison.OrdinalIgnoreCase)
        || endpoint.StartsWith("unixs:", StringComparison.OrdinalIgnoreCase);
}
