namespace KvStore.Benchmarks;

/// <summary>Whose turn it is. All may run the same program.</summary>
internal enum Side
{
    /// <summary>The reference: etcd, or another build of ours in a benchmark that has only two sides.</summary>
    Etcd,

    Ours,

    /// <summary>Another build of ours, in a <see cref="Lineup"/>.</summary>
    Earlier,
}
