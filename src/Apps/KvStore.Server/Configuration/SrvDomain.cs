namespace KvStore.Server;

/// <summary>
/// The domain whose SRV records list the members (--discovery-srv), and the name of the cluster there
/// (--discovery-srv-name).
/// </summary>
internal sealed record SrvDomain(string Name, string ClusterName)
{
    /// <summary>The text that is appended to the SRV service names.</summary>
    public string Suffix => ClusterName.Length == 0 ? "" : "-" + ClusterName;
}
