namespace KvStore.Grpc.Server;

/// <summary>
/// The headers by which a proxy says that the connection's certificate is not the caller's (CVE-2018-16886).
/// </summary>
public static class ProxyMarks
{
    /// <summary>The mark of etcd's gateway. etcd obeys it, too, but logs a warning for each such call.</summary>
    public const string OfEtcd = "grpcgateway-accept";

    /// <summary>The mark that only KvStore knows.</summary>
    public const string OfKvStore = "kvstore-proxied";

    public static bool AreOn(GrpcCall call) => (call.Header(OfEtcd) ?? call.Header(OfKvStore)) is not null;
}
