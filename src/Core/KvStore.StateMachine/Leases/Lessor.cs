using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.StateMachine;

/// <summary>
/// The leases. The existing leases, their TTL, their last checkpoint and their attached keys are replicated, and change
/// only when entries are applied. The clock runs only on the primary (the leader), which decides that a lease has
/// expired and proposes its revocation. Apply thread only; the caller passes the time.
/// </summary>
/// <remarks>
/// Invariants. LS-1: a lease never expires before its TTL has passed since its last answered renewal, even if the
/// leader changes several times. A new primary starts every lease with its whole TTL, or with a checkpoint that is
/// newer than its last renewal (<see cref="RenewOutcome.CheckpointFirst"/>), and adds an election timeout. LS-2: leases
/// never expire on a member that is not the primary. LS-3: every attached key has an existing lease. LS-4: every key
/// whose metadata contains an existing lease is attached to it, even if the key existed first (imported data). A
/// restart does not change this.
/// <code>
///            Promote(now, extend)
///   follower ───────────────────▶ primary     Promote: after every entry of earlier terms is applied (L1)
///            ◀───────────────────
///                  Demote
/// </code>
/// </remarks>
public sealed class Lessor
{
    /// <summary>
    /// The few leases with at least this many bytes of keys are listed separately, to find the largest quickly. Smaller
    /// leases need no tracking: any member has the memory to revoke them.
    /// </summary>
    private const long LargeKeyBytesMin = 1 << 20;

    private readonly LessorOptions _options;
    private readonly LeaseTable _leases = new();
    private readonly LeaseQueue _expiries = new();
    private readonly LeaseQueue _checkpoints = new();
    private readonly Dictionary<LeaseId, AttachedKeys> _orphans = [];
    private readonly HashSet<AttachedKeys> _large = [];
    private long _keyBytes;

    internal Lessor(LessorOptions options)
    {
        Check.That(options.CheckpointInterval >= TimeSpan.FromSeconds(1), "CheckpointInterval is at least one second");
        Check.That(options.RevokeRetry > TimeSpan.Zero, "RevokeRetry is positive");
        _options = options;
    }

    /// <summary>True if this member is the primary, whose clock decides when leases expire.</summary>
    public bool IsPrimary { get; private set; }

    public int Count => _leases.Count;

    public bool Contains(LeaseId lease) => _leases.Contains(lease);

    /// <summary>The granted TTL, not the remaining time. False if the lease does not exist.</summary>
    public bool TryGetTtl(LeaseId lease, out long ttlSeconds)
    {
        ttlSeconds = 0;
        if (!_leases.TryFind(lease, out var index))
            return false;
        ttlSeconds = _leases[index].TtlSeconds;
        return true;
    }

    /// <summary>Appends the attached keys in key order. They stay valid as long as they are in use.</summary>
    public void CopyKeysTo(LeaseId lease, List<ReadOnlyMemory<byte>> destination)
    {
        if (_leases.TryFind(lease, out var index))
            _leases[index].Keys?.CopyTo(destination);
    }

    /// <summary>
    /// Appends the attached keys in key order, as a repeated field. False if the body would exceed the limit.
    /// </summary>
    public bool TryWriteKeys(LeaseId lease, int field, ByteWriter body, int bytesMax) =>
        !_leases.TryFind(lease, out var index) || (_leases[index].Keys?.TryWriteTo(field, body, bytesMax) ?? true);

    /// <summary>Checks that the caller may write every attached key. A lease that does not exist has none.</summary>
    internal EtcdError? CheckWrite(LeaseId lease, in KeyAccess caller) =>
        _leases.TryFind(lease, out var index) ? _leases[index].Keys?.CheckWrite(caller) : null;

    /// <summary>Appends all leases: on the primary ordered by expiry, on other members by id.</summary>
    public void CopyLeasesTo(List<LeaseId> destination)
    {
        var first = destination.Count;
        var expiries = new Dictionary<LeaseId, long>();
        for (var index = 0; index < _leases.SlotsUsed; index++)
        {
            ref var slot = ref _leases[index];
            if (slot.Id.IsNone)
                continue;
            destination.Add(slot.Id);
            expiries[slot.Id] = slot.ExpiryTicks;
        }

        destination.Sort(
            first,
            destination.Count - first,
            Comparer<LeaseId>.Create(
                (left, right) =>
                {
                    var byExpiry = expiries[left].CompareTo(expiries[right]);
                    return byExpiry != 0 ? byExpiry : left.CompareTo(right);
                }
            )
        );
    }

    // The following methods run the lease clock, which only the primary (the leader) has.

    /// <summary>
    /// Call this when this member is the leader and has applied every entry of earlier terms. Every lease starts again
    /// with its full or checkpointed TTL. <paramref name="extend"/> is added, because its owner may have lost this time
    /// in the election (L5).
    /// </summary>
    public void Promote(Instant now, TimeSpan extend)
    {
        Check.That(extend >= TimeSpan.Zero, "the time added by a new primary is not negative");
        IsPrimary = true;
        for (var index = 0; index < _leases.SlotsUsed; index++)
        {
            ref var slot = ref _leases[index];
            if (slot.Id.IsNone)
                continue;
            var seconds = slot.CheckpointedSeconds > 0 ? slot.CheckpointedSeconds : slot.TtlSeconds;
            slot.ExpiryTicks = (now + TimeSpan.FromSeconds(seconds) + extend).Ticks;
            slot.QueuedTicks = 0;
            slot.CheckpointProposed = false;
        }

        RebuildExpiries();
        RebuildCheckpoints(now);
    }

    /// <summary>
    /// Call this when this member is no longer the leader. Its clock stops, so no lease expires here.
    /// </summary>
    public void Demote()
    {
        IsPrimary = false;
        for (var index = 0; index < _leases.SlotsUsed; index++)
            _leases[index].ExpiryTicks = long.MaxValue;
        _expiries.Clear();
        _checkpoints.Clear();
    }

    /// <summary>
    /// Renews a lease (keep-alive). <paramref name="ttlSeconds"/> is the TTL for the answer, or zero if the lease is
    /// not renewed. The caller must make sure that everything committed before the call has been applied (L4), and that
    /// this member was still the leader afterwards (L3).
    /// </summary>
    public RenewOutcome Renew(LeaseId lease, Instant now, out long ttlSeconds)
    {
        ttlSeconds = 0;
        if (!IsPrimary)
            return RenewOutcome.NotPrimary;
        if (!_leases.TryFind(lease, out var index))
            return RenewOutcome.NotFound;
        ref var slot = ref _leases[index];
        if (slot.ExpiryTicks <= now.Ticks)
            return RenewOutcome.Expired;
        // Extend the lease even if the answer must wait for a checkpoint, so that it does not expire meanwhile.
        slot.ExpiryTicks = Math.Max(slot.ExpiryTicks, (now + TimeSpan.FromSeconds(slot.TtlSeconds)).Ticks);
        // A proposed checkpoint could be applied after this renewal and undo it. So the renewal must wait for a later
        // checkpoint of 0 (full TTL).
        if (slot.CheckpointedSeconds > 0 || slot.CheckpointProposed)
            return RenewOutcome.CheckpointFirst;
        ScheduleCheckpoint(ref slot, now);
        ttlSeconds = slot.TtlSeconds;
        return RenewOutcome.Renewed;
    }

    /// <summary>
    /// A lease's remaining time, which only the primary knows (L6). False if the lease does not exist.
    /// </summary>
    public bool TryGetExpiry(LeaseId lease, Instant now, out LeaseExpiry expiry)
    {
        Check.That(IsPrimary, "the remaining time of a lease is read only on the primary");
        expiry = default;
        if (!_leases.TryFind(lease, out var index))
            return false;
        ref var slot = ref _leases[index];
        expiry = new LeaseExpiry(lease, slot.TtlSeconds, new Instant(slot.ExpiryTicks) - now);
        return true;
    }

    /// <summary>A lower bound for the time of the next expiry. Null if no lease expires.</summary>
    public Instant? NextExpiry => _expiries.TryPeek(out var ticks) ? new Instant(ticks) : null;

    /// <summary>
    /// Fills the span with expired leases, earliest first, and returns their number. A lease that still exists after
    /// <see cref="LessorOptions.RevokeRetry"/> is returned again. The cost is O(log n) for each returned lease (L10).
    /// </summary>
    public int Expired(Instant now, Span<LeaseId> destination)
    {
        if (!IsPrimary)
            return 0;
        var found = 0;
        while (found < destination.Length && _expiries.TryTake(now.Ticks, out var lease, out var ticks))
        {
            if (!_leases.TryFind(lease, out var index) || _leases[index].QueuedTicks != ticks)
                continue;
            ref var slot = ref _leases[index];
            var expired = slot.ExpiryTicks <= now.Ticks;
            if (expired)
                destination[found++] = lease;
            slot.QueuedTicks = expired ? (now + _options.RevokeRetry).Ticks : slot.ExpiryTicks;
            _expiries.Add(lease, slot.QueuedTicks);
        }

        return found;
    }

    /// <summary>Fills the span with as many checkpoints to propose as fit, and returns their number.</summary>
    public int CheckpointsDue(Instant now, Span<LeaseCheckpointDue> destination)
    {
        if (!IsPrimary)
            return 0;
        var found = 0;
        while (found < destination.Length && _checkpoints.TryTake(now.Ticks, out var lease, out var ticks))
        {
            if (!_leases.TryFind(lease, out var index) || _leases[index].CheckpointTicks != ticks)
                continue;
            ref var slot = ref _leases[index];
            slot.CheckpointTicks = 0;
            var remaining = CeilingSeconds(slot.ExpiryTicks - now.Ticks);
            // A lease that has expired, or was renewed within the last second, needs no checkpoint.
            if (remaining > 0 && remaining < slot.TtlSeconds)
            {
                destination[found++] = new LeaseCheckpointDue(lease, remaining);
                slot.CheckpointProposed = true;
            }

            ScheduleCheckpoint(ref slot, now);
        }

        return found;
    }

    /// <summary>
    /// The memory of the leases: 200 bytes for each in the tables and queues, which grow by doubling, and the copies of
    /// their keys.
    /// </summary>
    public long MemoryBytes => (200L * _leases.Count) + _keyBytes;

    /// <summary>
    /// The part of <see cref="MemoryBytes"/> that the keys of the largest lease take; zero if that is less than 1 MiB.
    /// </summary>
    public long LargestKeyBytes
    {
        get
        {
            long largest = 0;
            foreach (var keys in _large)
                largest = Math.Max(largest, keys.Bytes);
            return largest;
        }
    }

    /// <summary>The id and TTL of every lease, unsorted.</summary>
    internal List<(LeaseId Id, long TtlSeconds)> CopyTtls()
    {
        var leases = new List<(LeaseId, long)>(Count);
        for (var index = 0; index < _leases.SlotsUsed; index++)
        {
            if (!_leases[index].Id.IsNone)
                leases.Add((_leases[index].Id, _leases[index].TtlSeconds));
        }

        return leases;
    }

    // The following methods change the replicated state, when entries are applied.

    internal void Grant(LeaseId lease, long ttlSeconds, Instant now)
    {
        Check.That(!lease.IsNone && ttlSeconds > 0, "a granted lease has an id and a TTL");
        ref var slot = ref _leases.Add(lease);
        slot.TtlSeconds = ttlSeconds;
        if (_orphans.Remove(lease, out var keys))
        {
            slot.Keys = keys;
            CountKeys(keys, before: 0, after: keys.Bytes);
        }

        slot.ExpiryTicks = long.MaxValue;
        if (!IsPrimary)
            return;
        slot.ExpiryTicks = (now + TimeSpan.FromSeconds(ttlSeconds)).Ticks;
        slot.QueuedTicks = slot.ExpiryTicks;
        _expiries.Add(lease, slot.QueuedTicks);
        ScheduleCheckpoint(ref slot, now);
    }

    internal void Remove(LeaseId lease)
    {
        if (_leases.TryFind(lease, out var index) && _leases[index].Keys is { } keys)
            CountKeys(keys, before: keys.Bytes, after: 0);
        _leases.Remove(lease);
        if (_expiries.IsMostlyStale(_leases.Count))
            RebuildExpiries();
        if (_checkpoints.IsMostlyStale(_leases.Count))
            _checkpoints.Rebuild(QueuedCheckpoints());
    }

    /// <summary>
    /// Records a lease's remaining TTL, which only the next leader uses. False if the lease no longer exists.
    /// </summary>
    internal bool SetCheckpoint(LeaseId lease, long remainingSeconds)
    {
        if (!_leases.TryFind(lease, out var index))
            return false;
        ref var slot = ref _leases[index];
        slot.CheckpointedSeconds = Math.Clamp(remainingSeconds, 0, slot.TtlSeconds);
        slot.CheckpointProposed = false;
        return true;
    }

    internal long CheckpointOf(LeaseId lease) =>
        _leases.TryFind(lease, out var index) ? _leases[index].CheckpointedSeconds : 0;

    internal void Attach(LeaseId lease, ReadOnlySpan<byte> key)
    {
        var found = _leases.TryFind(lease, out var index);
        Check.That(found, "a key is attached only to an existing lease");
        ref var slot = ref _leases[index];
        slot.Keys ??= new AttachedKeys();
        var before = slot.Keys.Bytes;
        slot.Keys.Add(key);
        CountKeys(slot.Keys, before, after: slot.Keys.Bytes);
    }

    internal void Detach(LeaseId lease, ReadOnlySpan<byte> key)
    {
        if (_leases.TryFind(lease, out var index) && _leases[index].Keys is { } attached)
        {
            var before = attached.Bytes;
            attached.Remove(key);
            CountKeys(attached, before, after: attached.Bytes);
        }
        else if (_orphans.TryGetValue(lease, out var keys))
        {
            keys.Remove(key);
        }
    }

    /// <summary>
    /// Remembers a stored key whose lease does not exist here. It is attached if the lease is granted later.
    /// </summary>
    internal void AttachWhenGranted(LeaseId lease, ReadOnlySpan<byte> key)
    {
        if (!_orphans.TryGetValue(lease, out var keys))
        {
            keys = new AttachedKeys();
            _orphans.Add(lease, keys);
        }
        keys.Add(key);
    }

    private void CountKeys(AttachedKeys keys, long before, long after)
    {
        _keyBytes += after - before;
        if (after >= LargeKeyBytesMin)
            _large.Add(keys);
        else if (before >= LargeKeyBytesMin)
            _large.Remove(keys);
    }

    private void RebuildExpiries()
    {
        if (IsPrimary)
            _expiries.Rebuild(QueuedExpiries());
    }

    private IEnumerable<(LeaseId Lease, long Ticks)> QueuedExpiries()
    {
        for (var index = 0; index < _leases.SlotsUsed; index++)
        {
            var slot = _leases[index];
            if (slot.Id.IsNone)
                continue;
            // An expired lease whose revocation awaits a retry keeps the retry time, so that it is not revoked again
            // too early.
            var ticks = Math.Max(slot.QueuedTicks, slot.ExpiryTicks);
            _leases[index].QueuedTicks = ticks;
            yield return (slot.Id, ticks);
        }
    }

    private void RebuildCheckpoints(Instant now)
    {
        _checkpoints.Clear();
        for (var index = 0; index < _leases.SlotsUsed; index++)
        {
            ref var slot = ref _leases[index];
            slot.CheckpointTicks = 0;
            if (!slot.Id.IsNone)
                ScheduleCheckpoint(ref slot, now);
        }
    }

    private IEnumerable<(LeaseId Lease, long Ticks)> QueuedCheckpoints()
    {
        for (var index = 0; index < _leases.SlotsUsed; index++)
        {
            var slot = _leases[index];
            if (slot.CheckpointTicks != 0)
                yield return (slot.Id, slot.CheckpointTicks);
        }
    }

    // Queues the lease's next checkpoint, unless less than one checkpoint interval remains: such a lease expires or is
    // renewed before a checkpoint could matter.
    private void ScheduleCheckpoint(ref LeaseSlot slot, Instant now)
    {
        var due = (now + _options.CheckpointInterval).Ticks;
        if (!_options.Checkpoints || slot.CheckpointTicks != 0 || slot.ExpiryTicks <= due)
            return;
        slot.CheckpointTicks = due;
        _checkpoints.Add(slot.Id, due);
    }

    private static long CeilingSeconds(long ticks) => (ticks + TimeSpan.TicksPerSecond - 1) / TimeSpan.TicksPerSecond;
}

/// <summary>A checkpoint of a lease's remaining TTL that the leader must propose.</summary>
public readonly record struct LeaseCheckpointDue(LeaseId Lease, long RemainingTtlSeconds);

/// <summary>
/// A lease's granted TTL and remaining time, as the leader sees them. <see cref="Remaining"/> is negative after it has
/// expired.
/// </summary>
public readonly record struct LeaseExpiry(LeaseId Lease, long GrantedTtlSeconds, TimeSpan Remaining);

public enum RenewOutcome
{
    /// <summary>The lease was renewed for its full TTL.</summary>
    Renewed = 0,

    /// <summary>The lease does not exist: answer with TTL 0.</summary>
    NotFound,

    /// <summary>This member is not the primary; the leader can renew the lease.</summary>
    NotPrimary,

    /// <summary>
    /// The lease has expired but is not revoked yet. The caller must wait until it is removed (then answer with TTL 0)
    /// or until this member is no longer the primary.
    /// </summary>
    Expired,

    /// <summary>
    /// A checkpoint recorded less than the full TTL. Before the renewal, a checkpoint of 0 must be applied; otherwise a
    /// new leader would let the lease expire too early. Then the caller must try again.
    /// </summary>
    CheckpointFirst,
}
