namespace KvStore.Server;

/// <summary>
/// The domain whose SRV records list the members (--discovery-srv), and the name of the cluster there
/// (--discovery-srv-name).
/// </summary>
internal sealed record SrvDomain(string Name, string ClusterName)
{
    public string Suffix => ClusterName.Length == 0 ? "" : "-" + ClusterName;
}
