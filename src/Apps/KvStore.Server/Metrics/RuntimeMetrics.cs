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
        text.Family("dotnet_gc_collections_total");
        // The runtime counts a collection for its generation and for all younger ones.
        var older = 0;
        for (var generation = GC.MaxGeneration; generation >= 0; generation--)
        {
            var count = GC.CollectionCount(generation);
            text.Sample("dotnet_gc_collections_total", $"gc_heap_generation=\"gen{generation}\"", count - older);
            older = count;
        }

        var memory = GC.GetGCMemoryInfo();
        text.Only("dotnet_gc_pause_time_seconds_total", GC.GetTotalPauseDuration().TotalSeconds);
        text.Only("dotnet_gc_heap_allocated_bytes_total", GC.GetTotalAllocatedBytes());
        text.Only("dotnet_gc_heap_size_bytes", GC.GetTotalMemory(forceFullCollection: false));
        text.Only("dotnet_gc_heap_limit_bytes", memory.TotalAvailableMemoryBytes);
        text.Only("dotnet_gc_last_collection_memory_committed_size_bytes", memory.TotalCommittedBytes);
        text.Only("dotnet_thread_pool_threads", ThreadPool.ThreadCount);
        text.Only("dotnet_thread_pool_queue_length", ThreadPool.PendingWorkItemCount);
        text.Only("dotnet_thread_pool_work_items_total", ThreadPool.CompletedWorkItemCount);
        text.Only("dotnet_monitor_lock_contentions_total", Monitor.LockContentionCount);
    }
}
