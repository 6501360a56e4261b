namespace KvStore.Proxy;

/// <summary>The methods that the proxy calls itself, or does not simply pass on.</summary>
internal static class Paths
{
    public const string Range = "/etcdserverpb.KV/Range";
    public const string RangeStream = "/etcdserverpb.KV/RangeStream";
    public const string Put = "/etcdserverpb.KV/Put";
    public const string DeleteRange = "/etcdserverpb.KV/DeleteRange";
    public const string Txn = "/etcdserverpb.KV/Txn";
    public const string Compact = "/etcdserverpb.KV/Compact";
    public const string Watch = "/etcdserverpb.Watch/Watch";
    public const string LeaseGrant = "/etcdserverpb.Lease/LeaseGrant";
    public const string LeaseRevoke = "/etcdserverpb.Lease/LeaseRevoke";
    public const string LeaseKeepAlive = "/etcdserverpb.Lease/LeaseKeepAlive";
    public const string LeaseTimeToLive = "/etcdserverpb.Lease/LeaseTimeToLive";
    public const string MemberList = "/etcdserverpb.Cluster/MemberList";
    public const string Authenticate = "/etcdserverpb.Auth/Authenticate";
    public const string HealthCheck = "/grpc.health.v1.Health/Check";
    public const string Lock = "/v3lockpb.Lock/Lock";
    public const string Unlock = "/v3lockpb.Lock/Unlock";
    public const string Campaign = "/v3electionpb.Election/Campaign";
    public const string Proclaim = "/v3electionpb.Election/Proclaim";
    public const string Leader = "/v3electionpb.Election/Leader";
    public const string Observe = "/v3electionpb.Election/Observe";
    public const string Resign = "/v3electionpb.Election/Resign";
}
