using KvStore.Grpc;
using KvStore.Node;
using KvStore.Platform;

namespace KvStore.Api;

/// <summary>The size of the store's files, and the work that the store has yet to do on them.</summary>
internal sealed class StoreFileMetrics(IKvNode node, ApiOptions options)
{
    /// <summary>
    /// How long a scrape waits for RocksDB before it uses the last values. RocksDB needs a lock that a thread blocked
    /// on the disk may hold.
    /// </summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(1);

    private readonly BackgroundRead<Reading> _read = new(_ => new(node.Sizes, node.StoreBacklog), _timeout)
    {
        Last = new(default, default),
    };

    public Task RefreshAsync() => _read.RefreshAsync(CancellationToken.None).AsTask();

    public void WriteTo(PrometheusText text)
    {
        var (sizes, backlog) = _read.Last!;
        text.Only("kvstore_store_files_size_in_bytes", sizes.TotalBytes);
        text.Only("kvstore_store_dead_bytes", sizes.DeadBytes);
        text.Only("kvstore_store_damaged", node.Damage is null ? 0 : 1);
        text.Only("kvstore_store_recent_repairs", options.RecentRepairs());
        text.Only("kvstore_store_layout", 1, PrometheusText.Label("layout", sizes.IsSplit ? "split" : "unified"));
        text.Family("kvstore_store_waiting_tables");
        text.Sample("kvstore_store_waiting_tables", "work=\"flush\"", backlog.TablesToFlush);
        text.Sample("kvstore_store_waiting_tables", "work=\"merge\"", backlog.TablesToMerge);
        text.Only("kvstore_store_pending_merge_bytes", backlog.BytesToMerge);
        text.Only("kvstore_store_write_stall_seconds_total", backlog.WriteDelay.TotalSeconds);
        text.Only("kvstore_store_write_limit_bytes_per_second", node.Applied.BytesPerSecondMax ?? 0);
    }

    private sealed record Reading(StoreSizes Sizes, StoreBacklog Backlog);
}
