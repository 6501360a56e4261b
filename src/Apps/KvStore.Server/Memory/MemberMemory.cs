using KvStore.Api;
using KvStore.Grpc.Server;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.RocksDb;
using Serilog;

namespace KvStore.Server;

/// <summary>The objects that keep a running member within its budget, and their metrics.</summary>
internal sealed class MemberMemory
{
    /// <summary>For other threads to end the calls of closed connections.</summary>
    private static readonly TimeSpan _freeingTime = TimeSpan.FromMilliseconds(50);

    private readonly MemoryBudget _budget;
    private readonly Lock _lock = new();
    private TimeSpan _lastCollection;
    private long _rounds;
    private Instant _spareCallsDue;

    public MemberMemory(MemoryBudget budget, ILogger logger)
    {
        _budget = budget;
        Cache = new BlockCache(budget.BlockCacheBytes);
        Answers = budget.Answers();
        Requests = budget.Requests();
        Clients = new ClientMemory(budget.ClientBytes(keyBytes: 0), TimeProvider.System, closed => logger.Warn(
            "not enough memory for all clients; closed a connection: raise the memory limit", ("closed", closed), ("memory-bytes", budget.Bytes)))
        {
            LargeBytes = () => Answers.HeldBytes + Requests.HeldBytes,
        };
    }

    public BlockCache Cache { get; }

    public ClientMemory Clients { get; }

    public AnswerBudget Answers { get; }

    public RequestBudget Requests { get; }

    /// <summary>Call this before anything large is allocated. Near the limit, the runtime collects more often.</summary>
    public static void LimitHeaps(MemoryBudget budget)
    {
        NativeHeap.KeepSmall(arenas: (int)Math.Clamp(budget.Bytes / MemoryBudget.BytesMin, 1, 2 * Environment.ProcessorCount));
        if (!budget.IsLimited)
            return;
        AppContext.SetData("GCHeapHardLimit", (ulong)budget.HeapBytes);
        GC.RefreshMemoryLimit();
    }

    /// <summary>The last resort if the shares together exceed the heap, for <see cref="LargeArrays.MakeRoom"/>.</summary>
    public bool MakeRoom(int bytes)
    {
        if (bytes > _budget.HeapBytes / 4)
            return false;
        var rounds = Volatile.Read(ref _rounds);
        Clients.CloseDownToHalf();
        Clients.Trim();
        // A collection stops all threads. So callers share one, and the member runs for at least as long before the next.
        lock (_lock)
        {
            if (_rounds != rounds)
                return true;
            Thread.Sleep(_lastCollection > _freeingTime ? _lastCollection : _freeingTime);
            var paused = GC.GetTotalPauseDuration();
            // Only this kind also gives up the free space that the collector keeps for small objects.
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
            _lastCollection = GC.GetTotalPauseDuration() - paused;
            _rounds++;
        }

        return true;
    }

    public void OnTick(Instant now, EtcdServices services)
    {
        services.OnTick();
        Clients.SetLimit(_budget.ClientBytes(services.Keys.AllocatedBytes));
        if (now < _spareCallsDue)
            return;
        _spareCallsDue = now + ClientMemory.SpareCallTime;
        Clients.ForgetSpareCalls();
    }

    public void WriteTo(PrometheusText text, KeyMemory keys)
    {
        text.Only("kvstore_memory_budget_bytes", _budget.Bytes);
        text.Only("kvstore_memory_keys_ratio", keys.Fill);
        text.Only("kvstore_memory_clients_ratio", (double)Clients.HeldBytes / Clients.BytesMax);
    }
}
