namespace KvStore.Benchmarks;

/// <summary>The inputs for one run of a row.</summary>
/// <param name="Cluster">The side that is measured.</param>
/// <param name="Options">Times.</param>
internal sealed record RowRun(MeasuredCluster Cluster, BenchmarkOptions Options);
