namespace KvStore.Server;

/// <summary>The flags that both proxies have: where to listen, and where the cluster is.</summary>
internal sealed class AddressFlags(FlagGroup group)
{
    public ServerFlag<string> ListenAddr { get; } =
        group.Text("listen-addr", "127.0.0.1:23790", "Host and port to listen on.");

    public ServerFlag<bool> ListenIpv4Only { get; } =
        group.Bool("listen-ipv4-only", "false", "Let 0.0.0.0 accept only IPv4. Otherwise it accepts IPv6, too.");

    public ServerFlag<string[]> Endpoints { get; } =
        group.List("endpoints", "127.0.0.1:2379", "Client addresses of the members, separated by commas.");

    public ServerFlag<string> DiscoverySrv { get; } =
        group.Text("discovery-srv", "", "DNS domain whose SRV records list the endpoints.");

    public ServerFlag<string> DiscoverySrvName { get; } =
        group.Text("discovery-srv-name", "", "Suffix of the SRV service name, if the domain has several clusters.");

    public ServerFlag<bool> InsecureDiscovery { get; } =
        group.Bool(
            "insecure-discovery",
            "false",
            "Use discovered endpoints that have no certificate for the domain, too."
        );
}
