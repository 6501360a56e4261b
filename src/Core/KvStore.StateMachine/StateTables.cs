using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Auth;

namespace KvStore.StateMachine;

/// <summary>
/// The key prefixes of records whose bytes are the same in the store and in etcd's file, so that snapshots can copy
/// them. etcd's keys lack these prefixes.
/// </summary>
public static class StateTables
{
    /// <summary>
    /// The key prefix of leases, followed by the id (8 bytes big-endian). The value is a <c>leasepb.Lease</c>.
    /// </summary>
    public static ReadOnlySpan<byte> Leases => "l"u8;

    /// <summary>The key prefix of users, followed by the name. The value is an <c>authpb.User</c>.</summary>
    public static ReadOnlySpan<byte> Users => "au"u8;

    /// <summary>The key prefix of roles, followed by the name. The value is an <c>authpb.Role</c>.</summary>
    public static ReadOnlySpan<byte> Roles => "ar"u8;

    /// <summary>The key of the auth state. The value is: enabled (one byte), revision (8 bytes big-endian).</summary>
    public static ReadOnlySpan<byte> AuthState => "as"u8;

    /// <summary>
    /// The key prefix of limits, followed by the limited prefix. The value is a <c>kvstore.limits.Limit</c>. These
    /// records are in the auth table because releases without limits refuse a store with unknown records there. Those
    /// releases would ignore a new table, and accept writes that other members refuse.
    /// </summary>
    public static ReadOnlySpan<byte> Limits => "aq"u8;

    /// <summary>
    /// The key prefix of the record of <see cref="SettingTable"/>. It is in the auth table for the same reason as the
    /// limits.
    /// </summary>
    public static ReadOnlySpan<byte> Settings => "ac"u8;

    /// <summary>
    /// The key prefix of missing leases (<see cref="PutOrphan"/>), followed by the id. The value is empty. etcd's file
    /// has no such records.
    /// </summary>
    public static ReadOnlySpan<byte> Orphans => "o"u8;

    /// <summary>
    /// Records a lease that imported keys refer to, but that was not imported. If it is granted later, it gets these
    /// keys.
    /// </summary>
    public static void PutOrphan(StoreBatch batch, LeaseId lease) => LeaseRecords.PutOrphan(batch, lease);

    public static void DeleteOrphan(StoreBatch batch, LeaseId lease) => LeaseRecords.DeleteOrphan(batch, lease);

    /// <inheritdoc cref="ClusterState.History"/>
    public static ulong History(IOrderedStore store) => ClusterRecords.LoadHistory(store);

    /// <summary>The target version of a downgrade; empty if there is none.</summary>
    public static string DowngradeTarget(IOrderedStore store) => ClusterRecords.LoadDowngrade(store);

    /// <summary>
    /// Reads leases, users, roles, alarms and the cluster's records as startup does. Returns false or throws if startup
    /// would fail.
    /// </summary>
    public static bool AreReadable(IOrderedStore store)
    {
        AlarmTable.Load(store);
        AuthRecords.Load(store);
        LimitTable.Load(store);
        SettingTable.Load(store);
        ClusterRecords.LoadMembers(store);
        ClusterRecords.LoadClusterId(store);
        ClusterRecords.LoadHistory(store);
        return LeaseRecords.AreReadable(store);
    }

    /// <summary>True if an imported record is a valid lease and its key is its id.</summary>
    public static bool IsLease(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (key.Length != sizeof(long))
            return false;
        Span<ulong> numbers = stackalloc ulong[4];
        numbers.Clear();
        while (!value.IsEmpty)
        {
            if (!Wire.TryReadField(ref value, out var field, out var type, out var number, out _))
                return false;
            if (field > 3 || type != Wire.WireType.Varint)
                return false;
            numbers[field] = number;
        }

        var id = System.Buffers.Binary.BinaryPrimitives.ReadUInt64BigEndian(key);
        return id == numbers[1]
            && id != 0
            && (long)numbers[2] is > 0 and <= LeaseRules.TtlSecondsMax
            && (long)numbers[3] >= 0;
    }

    /// <summary>
    /// The seconds that a valid lease record has left: those of its last checkpoint (field 3), or else its TTL (field
    /// 2).
    /// </summary>
    public static long SecondsLeftOf(ReadOnlySpan<byte> lease)
    {
        var ttl = 0L;
        var saved = 0L;
        while (!lease.IsEmpty && Wire.TryReadField(ref lease, out var field, out _, out var number, out _))
        {
            if (field == 2)
                ttl = (long)number;
            else if (field == 3)
                saved = (long)number;
        }

        return saved > 0 ? Math.Min(saved, ttl) : ttl;
    }

    /// <summary>
    /// True if the record is a valid user. Names must be UTF-8: otherwise two different names could become the same
    /// string.
    /// </summary>
    public static bool IsUser(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) =>
        Protocol.Auth.User.Parser.TryParse(value, out var user)
        && key.SequenceEqual(user.Name.Span)
        && AreNames(value, Protocol.Auth.User.NameFieldNumber)
        && AreNames(value, Protocol.Auth.User.RolesFieldNumber);

    public static bool IsRole(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) =>
        Role.Parser.TryParse(value, out var role)
        && key.SequenceEqual(role.Name.Span)
        && AreNames(value, Role.NameFieldNumber);

    private static bool AreNames(ReadOnlySpan<byte> message, int named)
    {
        foreach (var name in new FieldCursor(message, named))
        {
            if (!System.Text.Unicode.Utf8.IsValid(name))
                return false;
        }

        return true;
    }
}
