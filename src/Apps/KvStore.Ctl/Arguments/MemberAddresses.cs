using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Chooses where kvctl asks a particular member. A member that has answered at one of `--endpoints` is asked
/// there, because its advertised URLs may be unreachable, as behind a tunnel. Not thread-safe.
/// </summary>
internal sealed class MemberAddresses(IReadOnlyList<string> givenEndpoints)
{
    private readonly Dictionary<string, ulong> _memberAtGiven = new(StringComparer.Ordinal);

    public void OnAnswered(string endpoint, ulong member)
    {
        if (givenEndpoints.Contains(endpoint))
            _memberAtGiven[endpoint] = member;
    }

    public string[] Of(Member member, IEnumerable<Member> cluster)
    {
        var given = _memberAtGiven.Keys.Where(endpoint => _memberAtGiven[endpoint] == member.ID).ToArray();
        return given.Length > 0 ? given : AdvertisedUrls.Usable(member, cluster, givenEndpoints);
    }

    /// <summary>Adds the advertised URLs, because a new connection to a load balancer may lead elsewhere.</summary>
    public string[] All(Member member, IReadOnlyList<Member> cluster) =>
        [.. Of(member, cluster).Union(AdvertisedUrls.Usable(member, cluster, givenEndpoints))];
}
