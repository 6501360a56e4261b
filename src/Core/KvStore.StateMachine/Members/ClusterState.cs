using System.Buffers.Binary;
using System.Text;
using Google.Protobuf;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Snapshots;

namespace KvStore.StateMachine;

/// <summary>
/// The replicated state of the cluster itself. Raft's membership is derived from these members, so the two cannot
/// differ (C3). Immutable; any thread may read it.
/// </summary>
public sealed record ClusterState
{
    /// <summary>
    /// The cluster id, only in a store that started a cluster (<see cref="MemberTable.Found"/>), for example after
    /// restoring a snapshot. Zero in all other stores: their cluster id is in the write-ahead log.
    /// </summary>
    public required ClusterId Id { get; init; }

    /// <summary>
    /// An ID for the cluster's timeline of writes; --force-new-cluster starts a new timeline. Leaders propose the ID,
    /// and the first one applied is kept. 0 if none was proposed for this timeline, or if 0.1.1 or 0.2.782 applied it.
    /// </summary>
    public required ulong History { get; init; }

    public required MemberTable Members { get; init; }

    /// <summary>major.minor.patch; empty until the members have agreed on a version.</summary>
    public required string Version { get; init; }

    /// <summary>The target version of a downgrade; empty if there is none.</summary>
    public required string DowngradeTarget { get; init; }
}

/// <summary>
/// The records of the cluster. <c>nm</c> + id → <c>MemberRecord</c> · <c>nr</c> + id → empty, for a removed member. In
/// the meta table: <c>mcluster</c> → cluster id · <c>mversion</c> → cluster version · <c>mdowngrade</c> → target
/// version, only during a downgrade · <c>mhistory</c> → history id. Ids are 8 bytes big-endian.
/// </summary>
internal static class ClusterRecords
{
    private const byte Table = (byte)'n';
    private const byte MemberKind = (byte)'m';
    private const byte RemovedKind = (byte)'r';
    private const int KeyBytes = 10;

    private static ReadOnlySpan<byte> ClusterIdKey => "mcluster"u8;

    private static ReadOnlySpan<byte> HistoryKey => "mhistory"u8;

    private static ReadOnlySpan<byte> VersionKey => "mversion"u8;

    private static ReadOnlySpan<byte> DowngradeKey => "mdowngrade"u8;

    public static void PutMember(StoreBatch batch, Member member)
    {
        Span<byte> key = stackalloc byte[KeyBytes];
        WriteKey(key, MemberKind, member.Id);
        batch.Put(key, member.ToRecord().ToByteArray());
    }

    public static void PutChanges(StoreBatch batch, MemberTable before, MemberTable after)
    {
        Span<byte> key = stackalloc byte[KeyBytes];
        foreach (var member in after.Members)
        {
            if (!ReferenceEquals(before.Find(member.Id), member))
                PutMember(batch, member);
        }

        foreach (var member in before.Members)
        {
            if (after.Find(member.Id) is not null)
                continue;
            WriteKey(key, MemberKind, member.Id);
            batch.Delete(key);
        }

        foreach (var removed in after.Removed)
        {
            if (before.IsRemoved(removed))
                continue;
            WriteKey(key, RemovedKind, removed);
            batch.Put(key, default);
        }
    }

    public static MemberTable LoadMembers(IOrderedStore store)
    {
        var members = new List<Member>();
        var removed = new List<MemberId>();
        using var scan = store.Scan([Table], [Table + 1]);
        while (scan.MoveNext())
        {
            Check.That(scan.Key.Length == KeyBytes, "the key of a member's record has its id");
            if (scan.Key[1] == RemovedKind)
                removed.Add(new MemberId(BinaryPrimitives.ReadUInt64BigEndian(scan.Key[2..])));
            else
                members.Add(Member.Of(MemberRecord.Parser.ParseFrom(scan.Value)));
        }

        return new MemberTable(members, removed);
    }

    public static void PutClusterId(StoreBatch batch, ClusterId cluster) => PutId(batch, ClusterIdKey, cluster.Value);

    public static ClusterId LoadClusterId(IOrderedStore store) => new(LoadId(store, ClusterIdKey));

    public static void PutHistory(StoreBatch batch, ulong history) => PutId(batch, HistoryKey, history);

    public static ulong LoadHistory(IOrderedStore store) => LoadId(store, HistoryKey);

    public static void PutVersion(StoreBatch batch, string version) =>
        batch.Put(VersionKey, Encoding.UTF8.GetBytes(version));

    public static string LoadVersion(IOrderedStore store) => Encoding.UTF8.GetString(Load(store, VersionKey));

    /// <summary>An empty target means that there is no downgrade.</summary>
    public static void PutDowngrade(StoreBatch batch, string target)
    {
        if (target.Length == 0)
            batch.Delete(DowngradeKey);
        else
            batch.Put(DowngradeKey, Encoding.UTF8.GetBytes(target));
    }

    public static string LoadDowngrade(IOrderedStore store) => Encoding.UTF8.GetString(Load(store, DowngradeKey));

    private static void PutId(StoreBatch batch, ReadOnlySpan<byte> key, ulong id)
    {
        Span<byte> value = stackalloc byte[8];
        BinaryPrimitives.WriteUInt64BigEndian(value, id);
        batch.Put(key, value);
    }

    private static ulong LoadId(IOrderedStore store, ReadOnlySpan<byte> key)
    {
        var value = Load(store, key);
        Check.That(value.Length is 0 or 8, "an id is stored in eight bytes");
        return value.Length == 0 ? 0 : BinaryPrimitives.ReadUInt64BigEndian(value);
    }

    private static byte[] Load(IOrderedStore store, ReadOnlySpan<byte> key)
    {
        var value = new ByteWriter(64);
        store.TryGet(key, value);
        return value.ToArray();
    }

    private static void WriteKey(Span<byte> key, byte kind, MemberId member)
    {
        key[0] = Table;
        key[1] = kind;
        BinaryPrimitives.WriteUInt64BigEndian(key[2..], member.Value);
    }
}
