using KvStore.Api;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.RocksDb;

namespace KvStore.Server;

internal sealed class MemberMemory
{
    private readonly MemoryBudget _budget;
    private readonly HeapGuard? _guard;
    private readonly OwnMemoryGuard _own;
    private readonly ILogger _logger;
    private RequestBudget? _requests;
    private Instant _spareCallsDue;

    public MemberMemory(MemoryBudget budget, LoadRefusals refusals, ILogger logger)
    {
        _budget = budget;
        _logger = logger;
        Cache = new BlockCache(budget.BlockCacheBytes);
        Answers = budget.Answers(refusals);
        Clients = new ClientMemory(budget.ClientBytes(keyBytes: 0), TimeProvider.System, closed =>
            logger.Warn(
                "not enough memory for all clients; closed a connection: raise the memory limit",
                ("closed", closed),
                ("memory-bytes", budget.Bytes)
            )
        )
        {
            LargeBytes = () => Answers.HeldBytes + (_requests?.HeldBytes ?? 0),
            OnGrown = () => _guard?.BeforeAllocation(0),
        };
        budget.Limit(Entries, peerBytes: []);
        if (!budget.IsLimited)
        {
            _own = new OwnMemoryGuard(long.MaxValue, OwnMemoryGuard.OfProcess, [NativeHeap.Trim], TimeProvider.System);
            return;
        }

        _guard = new HeapGuard(budget.HeapBytes, Clients, new ManagedHeap());
        _own = new OwnMemoryGuard(
            budget.OwnBytesMax,
            OwnMemoryGuard.OfProcess,
            [NativeHeap.Trim, EmptyCache, _guard.GiveBackBorrowed],
            TimeProvider.System
        );
        LargeArrays.Limit = new HeapLimit(
            budget.BufferBytes(int.MaxValue, share: 64),
            _guard.BeforeAllocation,
            _guard.TryMakeRoom
        );
    }

    public BlockCache Cache { get; }

    public ClientMemory Clients { get; }

    public SharedBudget Answers { get; }

    public EntryLimits Entries { get; } = new();

    /// <summary>
    /// Limits the C and .NET heaps; near its limit, .NET collects more often. Call this before any large allocation.
    /// </summary>
    public static void LimitHeaps(MemoryBudget budget)
    {
        var arenas = (int)Math.Clamp(budget.Bytes / MemoryBudget.BytesMin, 1, 2 * Processors.Count);
        // A limit has no share for what a wide heap keeps. Without one, that may be a sixty-fourth of the memory.
        var mayWiden = !budget.IsLimited && arenas * NativeHeap.WideArenaBytes <= budget.Bytes / 64;
        NativeHeap.KeepSmall(arenas, mayWiden);
        if (!budget.IsLimited)
            return;
        AppContext.SetData("GCHeapHardLimit", (ulong)budget.HeapBytesMax);
        GC.RefreshMemoryLimit();
    }

    /// <summary>Call this once, before the first client connects.</summary>
    public RequestBudget OpenRequestBudget(EtcdServices services)
    {
        _requests = new RequestBudget(
            bytesMax: _budget.WorkBytes / 4,
            _budget.RequestBytesMax(),
            _budget.Limit(new GrpcKestrelOptions()),
            services.RequestTurnstile,
            TimeProvider.System,
            onRefused: () => services.Refusals.Count(Overload.Requests),
            onEnded: () => services.Refusals.Count(Overload.SlowClient)
        );
        return _requests;
    }

    public void OnTick(Instant now, EtcdServices services, PeerNetwork peers, NodeStatus status)
    {
        _guard?.OnTick();
        _own.OnTick(now);
        LimitEntries(peers, status);
        services.OnTick();
        Clients.SetLimit(_budget.ClientBytes(services.Keys.AllocatedBytes));
        if (now < _spareCallsDue)
            return;
        _spareCallsDue = now + ClientMemory.SpareCallTime;
        Clients.ForgetSpareCalls();
    }

    public void WriteTo(PrometheusText text, KeyMemory keys)
    {
        text.Only(MetricTable.MemoryBudgetBytes, _budget.Bytes);
        text.Only(MetricTable.MemoryKeysRatio, keys.Fill);
        text.Only(MetricTable.MemoryClientsRatio, (double)Clients.HeldBytes / Clients.BytesMax);
    }

    private void EmptyCache()
    {
        Cache.Clear();
        NativeHeap.Trim();
    }

    /// <summary>
    /// Fits the size limits of log entries to the memory budgets of the peers. Learners must not limit the other
    /// members.
    /// </summary>
    private void LimitEntries(PeerNetwork peers, NodeStatus status)
    {
        var before = (Entries.TxnBytesMax, Entries.DeletionBytesMax);
        var budgets = peers
            .MemoryBudgets.Where(peer => !status.Members.Any(member => member.Id == peer.Member && member.IsLearner))
            .ToArray();
        _budget.Limit(Entries, budgets.Select(static peer => peer.Bytes));
        if (before == (Entries.TxnBytesMax, Entries.DeletionBytesMax))
            return;
        var peerBudgets = budgets
            .OrderBy(static peer => peer.Bytes)
            .Select(static peer => FormattableString.Invariant($"{peer.Member}={peer.Bytes}"));
        _logger.Info(
            "the memory budgets of other members changed the limits",
            ("peer-memory-bytes", string.Join(',', peerBudgets)),
            ("txn-bytes-max", Entries.TxnBytesMax),
            ("deletion-bytes-max", Entries.DeletionBytesMax)
        );
    }
}
