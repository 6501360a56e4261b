namespace KvStore.Server;

/// <summary>
/// Compares this member's URLs in --initial-cluster and --initial-advertise-peer-urls, which must be the same.
/// </summary>
internal static class OwnUrls
{
    /// <summary>The first difference between the texts, in etcd's words, or null.</summary>
    public static string? Difference(string name, IReadOnlyList<string> inCluster, IReadOnlyList<string> advertised)
    {
        if (inCluster.FirstOrDefault(url => !advertised.Contains(url)) is { } missing)
            return $"--initial-cluster has {name}={missing} but missing from --initial-advertise-peer-urls={string.Join(',', advertised)}";
        if (advertised.FirstOrDefault(url => !inCluster.Contains(url)) is { } extra)
            return $"--initial-advertise-peer-urls has {extra} but missing from --initial-cluster={name}={string.Join(',', inCluster)}";
        return null;
    }
}
