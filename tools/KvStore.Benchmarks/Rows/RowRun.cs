namespace KvStore.Benchmarks;

/// <summary>The inputs for one run of a row.</summary>
/// <param name="Cluster">The side that is measured.</param>
/// <param name="Duration">The measured time of a load.</param>
/// <param name="Rate">The operations a second, or null for as many as the cluster answers.</param>
internal sealed record RowRun(MeasuredCluster Cluster, TimeSpan Duration, double? Rate);
