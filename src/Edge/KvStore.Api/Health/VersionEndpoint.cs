using KvStore.Node;

namespace KvStore.Api;

/// <summary>GET /version. Numeric versions only: Patroni parses every part as a number.</summary>
public sealed class VersionEndpoint
{
    private readonly IKvNode _node;
    private readonly ApiOptions _options;

    internal VersionEndpoint(IKvNode node, ApiOptions options)
    {
        _node = node;
        _options = options;
    }

    public HttpAnswer Answer()
    {
        var cluster = _node.Status.ClusterVersion;
        if (cluster.Length == 0)
            cluster = "not_decided";
        else if (cluster.Count(c => c == '.') == 1)
            cluster += ".0";
        // Clients parse etcd's fields as plain numbers, so the release has a field of its own.
        var release = _options.Release is null ? "" : $",\"kvstore\":\"{_options.Release}\"";
        return new HttpAnswer(
            200,
            "application/json",
            $$"""{"etcdserver":"{{_options.EtcdVersion}}","etcdcluster":"{{cluster}}","storage":"{{_options.StorageVersion}}"{{release}}}"""
        );
    }
}
