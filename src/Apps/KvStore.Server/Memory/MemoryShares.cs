using System.Numerics;
using KvStore.Api;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.RocksDb;

namespace KvStore.Server;

/// <summary>
/// Derives every byte limit from the memory budget, never above its default. The shares of
/// <see cref="MemoryBudget.WorkBytes"/> add up to more than it, because each is a worst case, and a large request
/// counts in several. They were tuned with overload tests (ADR 0045).
/// </summary>
internal static class MemoryShares
{
    private const long Mebi = MemoryBudget.Mebi;

    /// <summary>With smaller RocksDB tables, syncing each file would cost more than writing it.</summary>
    private const long FirstTableBytes = 4 * Mebi;

    public static RocksStoreOptions Store(this MemoryBudget budget, BlockCache cache)
    {
        var store = new RocksStoreOptions
        {
            SharedCache = cache,
            WriteBufferBytes = budget.WriteBufferBytes,
            FirstTableBytes = FirstTableBytes,
            // Limit the RocksDB tables that await a merge: each may make a merge and some scans hold a 1.5 MiB value.
            WaitingTablesMax = Math.Max(Part(int.MaxValue, budget.Bytes / (32 * Mebi)), 6),
        };
        if (!budget.IsSmall)
            return store;
        // Keep RocksDB's first level small, so that merges, which rewrite it, are short: only a few tables may wait for
        // one.
        return store with { BuffersScans = false, TableFileBytes = 16 * Mebi, LevelBaseBytes = 32 * Mebi };
    }

    public static NodeOptions Limit(this MemoryBudget budget, NodeOptions node, EntryLimits entries)
    {
        var work = budget.WorkBytes;
        return node with
        {
            Entries = entries,
            UncommittedBytesMax = Math.Min(node.UncommittedBytesMax, work / 4),
            HeldBytesMax = Math.Min(node.HeldBytesMax, work / 8),
            BacklogBytesMax = Math.Min(node.BacklogBytesMax, work / 16),
            InflightBytesMax = Math.Min(node.InflightBytesMax, work / 32),
            LoadedLogBytesMax = Math.Min(node.LoadedLogBytesMax, work / 16),
            ApplyBatchBytesMax = Math.Min(node.ApplyBatchBytesMax, work / 32),
            SnapshotWindowChunks = (int)Math.Clamp(work / 32 / node.SnapshotChunkBytes, 2, node.SnapshotWindowChunks),
            // The archive needs one more copy of the store, for its full snapshots.
            StoreCopiesMax = budget.Snapshots() + (budget.HasArchive ? 1 : 0),
            SnapshotSendsMax = budget.IsSmall ? 1 : node.SnapshotSendsMax,
            ConsensusInboxMax = Part(node.ConsensusInboxMax, work / 4096),
            WatchInboxMax = Part(node.WatchInboxMax, work / 4096),
            Wal = node.Wal with
            {
                BufferBytesMax = Part(node.Wal.BufferBytesMax, work / 32),
                // Load no more of the log than raft keeps. Raft would drop the rest at once, and it would stay as
                // garbage until the heap has grown.
                LoadedBytesMax = Math.Min(node.LoadedLogBytesMax, work / 3),
            },
            Applier = node.Applier with
            {
                ResponseBytesMax = Math.Min(node.Applier.ResponseBytesMax, budget.ResponseBytes()),
            },
            Mvcc = node.Mvcc with { FrequentPairsMax = Part(node.Mvcc.FrequentPairsMax, work / 32 / 1024) },
            Watch = node.Watch with
            {
                PastBytesMax = work / 8,
                LiveBytesMax = work / 8,
                WatcherBytesMax = work / 4,
                RequestBytesMax = work / 64,
                PassBytesMax = budget.HeapBytes / 8,
            },
        };
    }

    /// <summary>
    /// The size of the archive's queue in memory: at least one request of etcd's largest size. The archive's other
    /// buffers take half as much, and more only for a backlog or a large change.
    /// </summary>
    public static int ArchiveRingBytes(this MemoryBudget budget) =>
        (int)Math.Clamp(budget.Bytes / 32, 2 * Mebi, 64 * Mebi);

    public static PeerTransportOptions Limit(this MemoryBudget budget, PeerTransportOptions peers) =>
        peers with
        {
            MemoryBytes = budget.Bytes,
            // Limits each peer's send queue of unacknowledged entries and forwarded proposals. A slow follower fills
            // it, because heartbeats reopen raft's in-flight window.
            LogQueueBytesMax = Math.Min(peers.LogQueueBytesMax, budget.WorkBytes / 10),
        };

    public static ApiOptions Limit(this MemoryBudget budget, ApiOptions api, EntryLimits entries) =>
        api with
        {
            DelayedRefusalBytesMax = Math.Min(api.DelayedRefusalBytesMax, budget.WorkBytes / 8),
            Memory = new MemoryOptions
            {
                KeyBytesMax = budget.KeyBytes,
                DeletionBytesMax = budget.DeletionBytes(),
                // Only small budgets reserve memory for deleting all keys at once. Larger ones would lose room for
                // millions of keys.
                WholeDeletionBytesMax = budget.IsSmall ? budget.Bytes / 2 : api.Memory.WholeDeletionBytesMax,
                Entries = entries,
                // A power of two, like pooled arrays. About 80 ranges can be sent at once with 128 MiB, and at least
                // 250 from 512 MiB on.
                PieceBytes = PowerOfTwoAtMost(Math.Clamp(budget.HeapBytes / 4096, 64 << 10, api.Memory.PieceBytes)),
                BuiltResponseBytesMax = budget.ResponseBytes(),
                ChunkBytesMax = Part(int.MaxValue, budget.HeapBytes / 1024),
                SnapshotsMax = budget.Snapshots(),
            },
        };

    /// <summary>
    /// Sets the size limits of log entries to the smallest that this member's and the peers' budgets allow. The
    /// smallest budget does not always give the lowest limit.
    /// </summary>
    public static void Limit(this MemoryBudget budget, EntryLimits entries, IEnumerable<long> peerBytes)
    {
        var heap = budget.HeapBytes;
        var deletion = budget.DeletionBytes();
        foreach (var bytes in peerBytes)
        {
            // Clamp the peer's budget, so that no reported value can block all writes.
            var peer = budget with { Bytes = Math.Max(bytes, MemoryBudget.BytesMin) };
            heap = Math.Min(heap, peer.HeapBytes);
            deletion = Math.Min(deletion, peer.DeletionBytes());
        }

        // A transaction may write only half of a request's memory limit, because no memory is reserved for what it
        // adds.
        entries.TxnBytesMax = heap / 20;
        entries.DeletionBytesMax = deletion;
    }

    /// <summary>Shrinks the HTTP/2 stream window, because each waiting request holds that much memory.</summary>
    public static GrpcKestrelOptions Limit(this MemoryBudget budget, GrpcKestrelOptions clients) =>
        clients with
        {
            StreamWindowBytes = (int)Math.Clamp(budget.Bytes / 4096, 64 << 10, clients.StreamWindowBytes),
            // A fixed buffer limits what a connection receives in each round trip. Only small containers need that.
            ReceiveBufferBytes = budget is { IsLimited: true, IsSmall: true } ? 64 << 10 : null,
        };

    /// <summary>The memory for client connections. They also get most of the keys' unused share.</summary>
    public static long ClientBytes(this MemoryBudget budget, long keyBytes) =>
        (budget.WorkBytes / 2) + (Math.Max(budget.KeyBytes - keyBytes, 0) / 4 * 3);

    public static AnswerBudget Answers(this MemoryBudget budget, LoadRefusals refusals) =>
        new(budget.WorkBytes / 4, TimeProvider.System)
        {
            OnRefused = () => refusals.Count(Overload.Responses),
            OnEnded = () => refusals.Count(Overload.SlowClient),
        };

    public static RequestBudget Requests(this MemoryBudget budget, LoadRefusals refusals) =>
        new(
            budget.WorkBytes / 4,
            budget.HeapBytes / 10,
            budget.Limit(new GrpcKestrelOptions()),
            TimeProvider.System,
            onRefused: () => refusals.Count(Overload.Requests),
            onEnded: () => refusals.Count(Overload.SlowClient)
        );

    /// <summary>The buffer size for `kvctl top` or the audit log, unless a flag sets it.</summary>
    public static int BufferBytes(this MemoryBudget budget, int usual, int share) =>
        Part(usual, Math.Max(budget.WorkBytes / share, Mebi));

    /// <summary>
    /// The memory that one deletion may use; with long keys, nearly all is heap. Small budgets can allow more, because
    /// they reserve memory for deleting all keys.
    /// </summary>
    private static long DeletionBytes(this MemoryBudget budget) =>
        budget.IsSmall ? budget.Bytes / 8 * 5 : budget.HeapBytes / 4 * 3;

    /// <summary>
    /// The largest response built in memory. For usual budgets it is just below a power of two, to fit pooled buffers.
    /// </summary>
    private static int ResponseBytes(this MemoryBudget budget) => Part(int.MaxValue, budget.HeapBytes / 10);

    /// <summary>How many snapshots clients may download at once. Each needs a copy of the store and a scan.</summary>
    private static int Snapshots(this MemoryBudget budget) => budget.IsSmall ? 2 : NodeOptions.StoreCopiesDefault;

    private static int PowerOfTwoAtMost(long bytes) => 1 << BitOperations.Log2((ulong)bytes);

    private static int Part(int usual, long share) => (int)Math.Min(usual, share);
}
