using System.Buffers.Binary;
using System.Text;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.EtcdFormat;

/// <summary>
/// What an etcd member's database says about its cluster and its position in the log. A restore from a snapshot ignores
/// all this.
/// </summary>
internal sealed record EtcdDatabase
{
    public required string Path { get; init; }

    /// <summary>True if etcd may be writing to the database.</summary>
    public required bool IsInUse { get; init; }

    /// <summary>The size of the database, including free pages.</summary>
    public required long Bytes { get; init; }

    /// <summary>The last applied entry.</summary>
    public required LogIndex Index { get; init; }

    /// <summary>The term of the last applied entry. Zero if no etcd newer than 3.4 has applied an entry.</summary>
    public required Term Term { get; init; }

    /// <summary>The cluster version. It is 3.0 until etcd has heard from all members.</summary>
    public required Version Version { get; init; }

    public required bool IsDowngrading { get; init; }

    /// <summary>The members that the database lists. Before etcd 3.6, this list may be outdated.</summary>
    public required List<Member> Members { get; init; }

    public required List<MemberId> Removed { get; init; }

    public static EtcdDatabase Read(IFileSystem files, string path, bool isInUse)
    {
        using var file = files.OpenForReading(path);
        var source = SnapshotSource.Open(file, path, isInUse);
        var meta = Records(source, EtcdFile.Meta);
        var cluster = Records(source, EtcdFile.Cluster);
        var version = cluster.TryGetValue("clusterVersion", out var text) ? Encoding.ASCII.GetString(text) : "3.0";
        var members = new List<Member>();
        foreach (var (id, json) in Records(source, EtcdFile.Members))
            members.Add(EtcdJson.ReadMember(EtcdJson.ParseId(id), json).Member);
        return new EtcdDatabase
        {
            Path = path,
            IsInUse = isInUse,
            Bytes = source.TotalBytes,
            Index = new LogIndex(Number(EtcdFile.IndexKey)),
            Term = new Term(Number(EtcdFile.TermKey)),
            Version = Version.TryParse(version, out var parsed)
                ? new Version(parsed.Major, parsed.Minor)
                : throw EtcdRefusals.Damaged($"{path}: the cluster version is invalid"),
            IsDowngrading = cluster.TryGetValue("downgrade", out var downgrade) && EtcdJson.IsDowngrading(downgrade),
            Members = members,
            Removed = new List<string>(Records(source, EtcdFile.RemovedMembers).Keys).ConvertAll(EtcdJson.ParseId),
        };

        ulong Number(ReadOnlySpan<byte> key) =>
            meta.GetValueOrDefault(Encoding.ASCII.GetString(key)) switch
            {
                null => 0,
                [< 0x80, _, _, _, _, _, _, _] number => BinaryPrimitives.ReadUInt64BigEndian(number),
                _ => throw EtcdRefusals.Damaged($"{path}: its position in the log is invalid"),
            };
    }

    private static SortedDictionary<string, byte[]> Records(SnapshotSource source, string name)
    {
        var records = new SortedDictionary<string, byte[]>(StringComparer.Ordinal);
        var cursor = EtcdFile.Find(source.Buckets, name) is { } bucket ? source.Pages.Scan(bucket) : null;
        while (cursor?.MoveNext() == true)
            records[Encoding.UTF8.GetString(cursor.Key)] = cursor.Value.ToArray();
        return records;
    }
}
