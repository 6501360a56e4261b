using KvStore.Api;

namespace KvStore.Server;

/// <summary>
/// The metrics of .NET's garbage collector and thread pool. They replace etcd's `go_` metrics, and cost nothing between
/// scrapes.
/// </summary>
internal static class RuntimeMetrics
{
    public static void WriteTo(PrometheusText text)
    {
        text.Family(MetricTable.DotnetGcCollectionsTotal);
        // The runtime counts a collection for its generation and for all younger ones.
        var older = 0;
        for (var generation = GC.MaxGeneration; generation >= 0; generation--)
        {
            var count = GC.CollectionCount(generation);
            text.Sample($"gc_heap_generation=\"gen{generation}\"", count - older);
            older = count;
        }

        var memory = GC.GetGCMemoryInfo();
        text.Only(MetricTable.DotnetGcPauseTimeSecondsTotal, GC.GetTotalPauseDuration().TotalSeconds);
        text.Only(MetricTable.DotnetGcHeapAllocatedBytesTotal, GC.GetTotalAllocatedBytes());
        text.Only(MetricTable.DotnetGcHeapSizeBytes, GC.GetTotalMemory(forceFullCollection: false));
        text.Only(MetricTable.DotnetGcHeapLimitBytes, memory.TotalAvailableMemoryBytes);
        text.Only(MetricTable.DotnetGcLastCollectionMemoryCommittedSizeBytes, memory.TotalCommittedBytes);
        text.Only(MetricTable.DotnetThreadPoolThreads, ThreadPool.ThreadCount);
        text.Only(MetricTable.DotnetThreadPoolQueueLength, ThreadPool.PendingWorkItemCount);
        text.Only(MetricTable.DotnetThreadPoolWorkItemsTotal, ThreadPool.CompletedWorkItemCount);
        text.Only(MetricTable.DotnetMonitorLockContentionsTotal, Monitor.LockContentionCount);
    }
}
