namespace KvStore.Benchmarks;

/// <summary>For how long the servers of a group live.</summary>
internal enum ClusterLifetime
{
    /// <summary>
    /// Each side's servers are started for a row and do all its rounds, in turn: warm after the first, as servers in
    /// use are.
    /// </summary>
    Row,

    /// <summary>
    /// Each side's servers are started for a round and do all rows of the group once, in order: rows about writing a
    /// store, and about what was written. One side after the other, so that the disk never holds both.
    /// </summary>
    Round,
}
