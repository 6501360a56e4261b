namespace KvStore.Benchmarks;

/// <summary>Whose turn it is. Both may run the same program.</summary>
internal enum Side
{
    /// <summary>The reference: etcd, or another build of ours.</summary>
    Etcd,

    Ours,
}
