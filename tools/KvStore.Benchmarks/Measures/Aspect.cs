namespace KvStore.Benchmarks;

/// <summary>The measure of a row that a target applies to.</summary>
internal enum Aspect
{
    /// <summary>Our figure by etcd's.</summary>
    Ratio,

    /// <summary>Our processor time by etcd's.</summary>
    CpuRatio,

    /// <summary>Our 99th percentile by etcd's.</summary>
    P99Ratio,

    /// <summary>Our largest resident set by etcd's.</summary>
    PeakRatio,

    /// <summary>Our figure alone.</summary>
    Figure,

    /// <summary>The largest growth of our memory in any round, in megabytes.</summary>
    Growth,

    /// <summary>The largest resident set of ours, in megabytes.</summary>
    Peak,
}
