using System.Runtime.InteropServices;
using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>The leases by id, in slabs, so that adding a lease never copies existing ones.</summary>
internal sealed class LeaseTable
{
    // 1024 slots of about 64 bytes: below the garbage collector's threshold for large objects, and only a thousand
    // slabs for a million leases.
    private const int SlabSlots = 1024;

    private readonly Dictionary<LeaseId, int> _indexes = [];
    private readonly List<LeaseSlot[]> _slabs = [];
    private readonly Stack<int> _free = new();
    private int _used;

    public int Count => _indexes.Count;

    /// <summary>The number of slots that were ever used. A free slot has no lease id.</summary>
    public int SlotsUsed => _used;

    public bool Contains(LeaseId lease) => _indexes.ContainsKey(lease);

    public bool TryFind(LeaseId lease, out int index) => _indexes.TryGetValue(lease, out index);

    public ref LeaseSlot this[int index] => ref _slabs[index / SlabSlots][index % SlabSlots];

    public ref LeaseSlot Add(LeaseId lease)
    {
        ref var entry = ref CollectionsMarshal.GetValueRefOrAddDefault(_indexes, lease, out var exists);
        Check.That(!exists, "a lease is granted once");
        if (!_free.TryPop(out var index))
        {
            index = _used++;
            if (index / SlabSlots == _slabs.Count)
                _slabs.Add(new LeaseSlot[SlabSlots]);
        }

        entry = index;
        ref var slot = ref this[index];
        slot = new LeaseSlot { Id = lease };
        return ref slot;
    }

    public void Remove(LeaseId lease)
    {
        var removed = _indexes.Remove(lease, out var index);
        Check.That(removed, "only an existing lease is removed");
        this[index] = default;
        _free.Push(index);
    }
}

/// <summary>
/// One lease. Id, TtlSeconds, CheckpointedSeconds and Keys are replicated. The other fields belong to the primary's
/// clock and are unused on other members. It is a struct in a slab, so the garbage collector sees a few arrays instead
/// of a million objects.
/// </summary>
internal struct LeaseSlot
{
    public LeaseId Id;
    public long TtlSeconds;

    /// <summary>The remaining TTL from the last checkpoint; zero if the whole TTL remains.</summary>
    public long CheckpointedSeconds;

    public AttachedKeys? Keys;

    /// <summary>
    /// When the lease expires; <see cref="long.MaxValue"/> unless this member is the primary (the leader).
    /// </summary>
    public long ExpiryTicks;

    /// <summary>
    /// The time of this lease's current item in the expiry queue. Its items with other times are stale.
    /// </summary>
    public long QueuedTicks;

    /// <summary>The time of this lease's current item in the checkpoint queue; zero if there is none.</summary>
    public long CheckpointTicks;

    /// <summary>True if a checkpoint was proposed but is not applied yet.</summary>
    public bool CheckpointProposed;
}

/// <summary>
/// A priority queue of leases by time, with lazy deletion, so a renewal costs nothing here. Each lease remembers the
/// time of its current item; stale items are dropped when they reach the front. The queue is rebuilt before too many
/// items are stale.
/// </summary>
internal sealed class LeaseQueue
{
    // A queue with fewer items than this is never rebuilt, because that would cost more than it saves.
    private const int RebuildFloor = 1024;

    private readonly PriorityQueue<LeaseId, long> _items = new();

    public int Count => _items.Count;

    public void Add(LeaseId lease, long ticks) => _items.Enqueue(lease, ticks);

    public bool TryPeek(out long ticks) => _items.TryPeek(out _, out ticks);

    /// <summary>
    /// Removes and returns the earliest item if its time is not later than <paramref name="untilTicks"/>.
    /// </summary>
    public bool TryTake(long untilTicks, out LeaseId lease, out long ticks)
    {
        if (_items.TryPeek(out lease, out ticks) && ticks <= untilTicks)
        {
            _items.Dequeue();
            return true;
        }

        return false;
    }

    public bool IsMostlyStale(int leases) => _items.Count > (2L * leases) + RebuildFloor;

    public void Clear()
    {
        _items.Clear();
        _items.TrimExcess();
    }

    /// <summary>Replaces all items at once, in linear time.</summary>
    public void Rebuild(IEnumerable<(LeaseId Lease, long Ticks)> items)
    {
        _items.Clear();
        _items.EnqueueRange(items);
    }
}
