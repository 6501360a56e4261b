namespace KvStore.Protocol;

/// <summary>Metadata of calls that only KvStore knows. etcd ignores it.</summary>
public static class KvStoreHeaders
{
    /// <summary>Marks a caller that only monitors the cluster, so that `kvctl top` does not count its reads.</summary>
    public const string Observer = "kvstore-observer";
}
