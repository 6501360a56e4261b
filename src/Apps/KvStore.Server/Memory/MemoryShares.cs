using System.Numerics;
using KvStore.Api;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.RocksDb;

namespace KvStore.Server;

/// <summary>
/// Derives every limit in bytes from the budget, and never raises one above its default. The shares of the work memory
/// add up to more than all of it, because each counts its worst case, and large requests pass through several of them.
/// Found with the hostile loads of the tests (ADR 0045).
/// </summary>
internal static class MemoryShares
{
    private const long Mebi = MemoryBudget.Mebi;

    /// <summary>With smaller tables, the syncs of each file would cost more than its data.</summary>
    private const long FirstTableBytes = 4 * Mebi;

    public static RocksStoreOptions Store(this MemoryBudget budget, BlockCache cache)
    {
        var store = new RocksStoreOptions
        {
            SharedCache = cache,
            WriteBufferBytes = budget.WriteBufferBytes,
            FirstTableBytes = FirstTableBytes,
            // Each may cost a merge and some scans a value of 1.5 MiB.
            WaitingTablesMax = Math.Max(Part(int.MaxValue, budget.Bytes / (32 * Mebi)), 6),
        };
        if (!budget.IsSmall)
            return store;
        // Few tables may wait, so their merge must be short. It rewrites the first level.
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
            // An archive takes one for its bases.
            StoreCopiesMax = budget.Snapshots() + (budget.HasArchive ? 1 : 0),
            SnapshotSendsMax = budget.IsSmall ? 1 : node.SnapshotSendsMax,
            ConsensusInboxMax = Part(node.ConsensusInboxMax, work / 4096),
            WatchInboxMax = Part(node.WatchInboxMax, work / 4096),
            Wal = node.Wal with
            {
                BufferBytesMax = Part(node.Wal.BufferBytesMax, work / 32),
                // Raft would free more at once, and the collector would keep it until the heap has grown.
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
    /// At least one request of etcd's largest size fits. The archive's other buffers take half as much again, and more
    /// only for a backlog or a large change.
    /// </summary>
    public static int ArchiveQueueBytes(this MemoryBudget budget) =>
        (int)Math.Clamp(budget.Bytes / 32, 2 * Mebi, 64 * Mebi);

    public static PeerTransportOptions Limit(this MemoryBudget budget, PeerTransportOptions peers) =>
        peers with
        {
            MemoryBytes = budget.Bytes,
            // Raft's window, and the proposals of a follower. Each follower that is slow fills its queue, because
            // heartbeats open the window.
            LogQueueBytesMax = Math.Min(peers.LogQueueBytesMax, budget.WorkBytes / 10),
        };

    public static ApiOptions Limit(this MemoryBudget budget, ApiOptions api, EntryLimits entries) =>
        api with
        {
            PausedRefusalBytesMax = Math.Min(api.PausedRefusalBytesMax, budget.WorkBytes / 8),
            Memory = new MemoryOptions
            {
                KeyBytesMax = budget.KeyBytes,
                DeletionBytesMax = budget.DeletionBytes(),
                // For a larger budget, a reserve for deleting all keys at once would cost millions of keys.
                WholeDeletionBytesMax = budget.IsSmall ? budget.Bytes / 2 : api.Memory.WholeDeletionBytesMax,
                Entries = entries,
                // A power of two, as pooled arrays are. About 80 lists can be sent at once with 128 MiB, and at least
                // 250 from 512 MiB on.
                PieceBytes = PowerOfTwoAtMost(Math.Clamp(budget.HeapBytes / 4096, 64 << 10, api.Memory.PieceBytes)),
                BuiltResponseBytesMax = budget.ResponseBytes(),
                ChunkBytesMax = Part(int.MaxValue, budget.HeapBytes / 1024),
                SnapshotsMax = budget.Snapshots(),
            },
        };

    /// <summary>
    /// Lowers or raises the limits to what this budget and those of the peers allow. A larger budget may allow less.
    /// </summary>
    public static void Limit(this MemoryBudget budget, EntryLimits entries, IEnumerable<long> peerBytes)
    {
        var heap = budget.HeapBytes;
        var deletion = budget.DeletionBytes();
        foreach (var bytes in peerBytes)
        {
            // A peer's number cannot stop all writes, whatever it is.
            var peer = budget with { Bytes = Math.Max(bytes, MemoryBudget.BytesMin) };
            heap = Math.Min(heap, peer.HeapBytes);
            deletion = Math.Min(deletion, peer.DeletionBytes());
        }

        // Half of a request's limit, because no memory is reserved for it.
        entries.TxnBytesMax = heap / 20;
        entries.DeletionBytesMax = deletion;
    }

    /// <summary>A waiting request holds its stream's window.</summary>
    public static GrpcKestrelOptions Limit(this MemoryBudget budget, GrpcKestrelOptions clients) =>
        clients with
        {
            StreamWindowBytes = (int)Math.Clamp(budget.Bytes / 4096, 64 << 10, clients.StreamWindowBytes),
            // A fixed buffer limits what a connection receives in each round trip. Only small containers need that.
            ReceiveBufferBytes = budget is { IsLimited: true, IsSmall: true } ? 64 << 10 : null,
        };

    /// <summary>Connections also get most of what the keys do not use yet.</summary>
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

    /// <summary>For the buffers of `kvctl top` and of the audit log, unless a flag sets them.</summary>
    public static int BufferBytes(this MemoryBudget budget, int usual, int share) =>
        Part(usual, Math.Max(budget.WorkBytes / share, Mebi));

    /// <summary>
    /// With long keys, nearly all of a deletion is in the heap. Small budgets are protected by the reserve for all
    /// keys.
    /// </summary>
    private static long DeletionBytes(this MemoryBudget budget) =>
        budget.IsSmall ? budget.Bytes / 8 * 5 : budget.HeapBytes / 4 * 3;

    /// <summary>Just below a power of two for the usual budgets, because buffers have such sizes.</summary>
    private static int ResponseBytes(this MemoryBudget budget) => Part(int.MaxValue, budget.HeapBytes / 10);

    /// <summary>For clients at once. Each has a copy of the store, with a scan.</summary>
    private static int Snapshots(this MemoryBudget budget) => budget.IsSmall ? 2 : NodeOptions.StoreCopiesDefault;

    private static int PowerOfTwoAtMost(long bytes) => 1 << BitOperations.Log2((ulong)bytes);

    private static int Part(int usual, long share) => (int)Math.Min(usual, share);
}
