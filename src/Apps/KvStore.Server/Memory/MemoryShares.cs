using System.Numerics;
using KvStore.Api;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Proxy;
using KvStore.RocksDb;

namespace KvStore.Server;

/// <summary>
/// Derives limits from the memory budget. Buffers shrink with a small budget, and never exceed their defaults. Counts
/// that etcd does not limit grow with a large budget, and never fall below their defaults. The shares of
/// <see cref="MemoryBudget.WorkBytes"/> add up to more than the whole, because each is a worst case, and a large
/// request counts in several. The shares were tuned with overload tests (ADR 0045).
/// </summary>
internal static class MemoryShares
{
    private const long Mebi = MemoryBudget.Mebi;

    /// <summary>
    /// The initial size of RocksDB's memtables and table files. With smaller ones, syncing each file would cost more
    /// than writing it.
    /// </summary>
    private const long FirstTableBytes = 4 * Mebi;

    /// <summary>An estimate for a watcher in the gRPC proxy, with its own stream to a member.</summary>
    private const int ProxyWatcherBytes = 32 << 10;

    public static RocksStoreOptions Store(this MemoryBudget budget, BlockCache cache)
    {
        var store = new RocksStoreOptions
        {
            SharedCache = cache,
            WriteBufferBytes = budget.WriteBufferBytes,
            WriteBuffersMax = budget.WriteBuffers,
            // Files are cleaned early if their deletion marks take a hundredth of the budget.
            MarkWordsMax = Part(int.MaxValue, budget.Bytes / 8192),
            MergesMax = budget.MergeThreads(Processors.Count),
            FirstTableBytes = FirstTableBytes,
            // Limit RocksDB's level-0 tables, which await a merge: a merge and some scans may hold a 1.5 MiB value in
            // memory for each such table.
            WaitingTablesMax = Math.Max(Part(int.MaxValue, budget.Bytes / (32 * Mebi)), 6),
        };
        if (!budget.IsSmall)
            return store;
        // Keep RocksDB's base level small, so that the merges that rewrite it are short. They must be, because only a
        // few level-0 tables may wait for a merge.
        return store with { BuffersScans = false, TableFileBytes = 16 * Mebi, LevelBaseBytes = 32 * Mebi };
    }

    /// <summary>
    /// RocksDB's threads that merge. Together with a flush, they leave half of the cores to the calls. Each
    /// merge holds blocks in memory.
    /// </summary>
    public static int MergeThreads(this MemoryBudget budget, int cores) =>
        Math.Clamp(Part(cores / 2, budget.Bytes / (512 * Mebi)) - 1, 1, 3);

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
            HeldProposalsMax = AtLeast(node.HeldProposalsMax, budget.Calls()),
            WaitingReadsMax = AtLeast(node.WaitingReadsMax, budget.Calls()),
            ConsensusInboxMax = Part(node.ConsensusInboxMax, work / 4096),
            WatchInboxMax = Part(node.WatchInboxMax, work / 4096),
            Wal = node.Wal with
            {
                BufferBytesMax = Part(node.Wal.BufferBytesMax, work / 32),
                // Load no more of the log than Raft keeps in memory by default. Raft would drop further entries at
                // once, and they would remain as uncollected garbage until the heap has grown.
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
            // Limits each peer's send queue of unacknowledged entries and forwarded proposals. A slow follower's queue
            // fills up despite Raft's in-flight window, because heartbeats reopen that window.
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
                // Only small budgets reserve memory for deleting all keys at once. In a larger budget, that reserve
                // would take the room of millions of keys.
                WholeDeletionBytesMax = budget.IsSmall ? budget.Bytes / 2 : api.Memory.WholeDeletionBytesMax,
                QueueBytesMax = budget.WorkBytes / 3,
                WindowBytesMax = Math.Min(api.Memory.WindowBytesMax, budget.WorkBytes / 24),
                Entries = entries,
                // The piece size is a power of two, like the sizes of pooled arrays. About 80 range responses can be
                // sent at once with a budget of 128 MiB, and at least 250 with 512 MiB or more. Large pieces may take
                // the room of a quarter of them.
                PieceBytes = PowerOfTwoAtMost(Math.Clamp(budget.HeapBytes / 4096, 64 << 10, api.Memory.PieceBytes)),
                BuiltResponseBytesMax = budget.ResponseBytes(),
                ChunkBytesMax = Part(int.MaxValue, budget.HeapBytes / 1024),
                SnapshotsMax = budget.Snapshots(),
                SnapshotLayoutBytesMax = budget.WorkBytes / 8,
            },
        };

    /// <summary>
    /// Sets each size limit of log entries to the lowest value that this member's or any peer's memory budget gives.
    /// All budgets are tried, because the smallest one does not always give the lowest limit.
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

        // Beyond its request's bytes, a transaction may write only half as many bytes as a request may use in memory,
        // because no memory is reserved for the data that it adds.
        entries.TxnBytesMax = heap / 20;
        entries.DeletionBytesMax = deletion;
    }

    /// <summary>Shrinks the HTTP/2 stream window, because each waiting request holds that much memory.</summary>
    public static GrpcKestrelOptions Limit(this MemoryBudget budget, GrpcKestrelOptions clients) =>
        clients with
        {
            StreamWindowBytes = (int)Math.Clamp(budget.Bytes / 4096, 64 << 10, clients.StreamWindowBytes),
            // A fixed receive buffer limits what a connection receives in each round trip, so it is used only in small
            // containers, which need to save the memory.
            ReceiveBufferBytes = budget is { IsLimited: true, IsSmall: true } ? 64 << 10 : null,
        };

    /// <summary>The memory for client connections. They also get most of the keys' unused share.</summary>
    public static long ClientBytes(this MemoryBudget budget, long keyBytes) =>
        (budget.WorkBytes / 2) + (Math.Max(budget.KeyBytes - keyBytes, 0) / 4 * 3);

    /// <summary>
    /// The most streams of one connection. They fill three quarters of the memory that clients have when the keys use
    /// their whole share. So a client that keeps opening calls reaches this limit, and waits, before the member would
    /// close its connection for using too much memory.
    /// </summary>
    public static int Streams(this MemoryBudget budget)
    {
        var bytes = budget.ClientBytes(budget.KeyBytes) / 4 * 3;
        return AtLeast(GrpcKestrelOptions.StreamsDefault, bytes / ConnectionMemory.CallBytes);
    }

    /// <summary>How many simple tokens a member keeps.</summary>
    public static int Tokens(this MemoryBudget budget)
    {
        var fitting = budget.WorkBytes / 8 / SimpleTokens.TokenBytes;
        return (int)Math.Clamp(fitting, SimpleTokens.CountMaxDefault, SimpleTokens.CountMaxHighest);
    }

    /// <summary>The gRPC proxy stores no keys, so its watchers may take half of the heap.</summary>
    public static GrpcProxyOptions Limit(this MemoryBudget budget, GrpcProxyOptions proxy) =>
        proxy with
        {
            WatchersMax = AtLeast(proxy.WatchersMax, budget.HeapBytes / 2 / ProxyWatcherBytes),
            WatchKeyBytesMax = Math.Max(proxy.WatchKeyBytesMax, budget.HeapBytes / 32),
        };

    public static SharedBudget Answers(this MemoryBudget budget, LoadRefusals refusals) =>
        AnswersOf(budget.WorkBytes / 4, refusals);

    public static SharedBudget ProxyAnswers(this MemoryBudget budget, LoadRefusals refusals) =>
        AnswersOf(budget.Bytes / 5, refusals);

    public static long RequestBytesMax(this MemoryBudget budget) => budget.HeapBytes / 10;

    /// <summary>
    /// The buffer size for `kvctl top` or the audit log, unless a flag sets it: 1/<paramref name="share"/> of the
    /// memory for work in flight (at least 1 MiB), capped at <paramref name="usual"/>.
    /// </summary>
    public static int BufferBytes(this MemoryBudget budget, int usual, int share) =>
        Part(usual, Math.Max(budget.WorkBytes / share, Mebi));

    /// <summary>
    /// The memory that the keys plus one deletion may use; with long keys, nearly all of a deletion is on the heap.
    /// Small budgets can allow a larger fraction, because they reserve memory for deleting all keys.
    /// </summary>
    private static long DeletionBytes(this MemoryBudget budget) =>
        budget.IsSmall ? budget.Bytes / 8 * 5 : budget.HeapBytes / 4 * 3;

    /// <summary>
    /// The size limit of a response built in memory. For usual budgets it is just below a power of two, so that such a
    /// response fits a pooled buffer.
    /// </summary>
    private static int ResponseBytes(this MemoryBudget budget) => Part(int.MaxValue, budget.HeapBytes / 10);

    /// <summary>How many snapshots clients may download at once. Each needs a copy of the store and a scan.</summary>
    private static int Snapshots(this MemoryBudget budget) => budget.IsSmall ? 2 : NodeOptions.StoreCopiesDefault;

    /// <summary>The most calls that all clients together can have open.</summary>
    private static long Calls(this MemoryBudget budget) => budget.ClientBytes(keyBytes: 0) / ConnectionMemory.CallBytes;

    private static SharedBudget AnswersOf(long bytes, LoadRefusals refusals) =>
        new(bytes, TimeProvider.System)
        {
            OnRefused = () => refusals.Count(Overload.Responses),
            OnEnded = () => refusals.Count(Overload.SlowClient),
        };

    private static int AtLeast(int usual, long share) => (int)Math.Clamp(share, usual, int.MaxValue);

    private static int PowerOfTwoAtMost(long bytes) => 1 << BitOperations.Log2((ulong)bytes);

    private static int Part(int usual, long share) => (int)Math.Min(usual, share);
}
