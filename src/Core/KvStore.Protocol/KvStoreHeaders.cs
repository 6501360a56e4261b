namespace KvStore.Protocol;

/// <summary>Metadata of calls that only KvStore knows. etcd ignores it.</summary>
public static class KvStoreHeaders
{
    /// <summary>The caller only looks at the cluster, so `top` does not count its reads.</summary>
    public const string Observer = "kvstore-observer";
}
