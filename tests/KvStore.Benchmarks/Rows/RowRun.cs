namespace KvStore.Benchmarks;

/// <summary>The inputs for one run of a row.</summary>
/// <param name="Cluster">The side that is measured.</param>
/// <param name="Options">Times.</param>
/// <param name="EtcdFigure">The median of etcd's figure in a row of the same group that was measured before.</param>
internal sealed record RowRun(MeasuredCluster Cluster, BenchmarkOptions Options, Func<string, double> EtcdFigure);
