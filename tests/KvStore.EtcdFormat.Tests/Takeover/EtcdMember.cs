using System.Buffers.Binary;
using System.Text;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Mvcc;
using KvStore.Simulation;
using static KvStore.EtcdFormat.Tests.EtcdLogWriter;

namespace KvStore.EtcdFormat.Tests;

/// <summary>
/// Builds the data directory of an etcd member. The log begins with the entries that add the initial members, in term
/// 1. Each later entry, in term 2, puts the key "k" + its index.
/// </summary>
internal sealed class EtcdMember
{
    public static readonly NodeOptions Places = new()
    {
        DataDirectory = "data",
        Wal = new Wal.WalOptions { SegmentBytes = 16 << 10 },
    };

    private readonly List<ulong> _puts = [];

    public EtcdMember(ulong self, params ulong[] founders)
    {
        Log = new EtcdLogWriter(self);
        foreach (var id in founders)
        {
            Log.Entry(1, ++Last, Change(0, id), type: 1);
            Listed[id] = Json(id);
        }

        Applied = Last;
    }

    public EtcdLogWriter Log { get; }

    public ulong Last { get; set; }

    /// <summary>The index of the last entry that is applied to the database.</summary>
    public ulong Applied { get; set; }

    /// <summary>
    /// The applied term in the database. Null means the term of the last applied entry. Zero omits it, as in etcd 3.4.
    /// </summary>
    public ulong? AppliedTerm { get; set; }

    public Dictionary<string, string> ClusterBucket { get; } = new() { ["clusterVersion"] = "3.5.0" };

    /// <summary>The database's "members" bucket: each member's JSON, by ID.</summary>
    public Dictionary<ulong, string> Listed { get; } = [];

    public static string Json(ulong id, string more = "") =>
        $$"""{"id":{{id}},"peerURLs":["http://m{{id}}:2380"]{{more}}}""";

    public static byte[] Change(int type, ulong id, string more = "") =>
        Message((2, type), (3, id), (4, type == 1 ? "" : Json(id, more)));

    public static byte[] Request(int field, params (int, object)[] fields) =>
        Message((field, Message(fields)), (100, Message((1, 77))));

    public EtcdMember Add(byte[] data, int type = 0)
    {
        Log.Entry(2, ++Last, data, type);
        return this;
    }

    public EtcdMember PutUpTo(ulong index)
    {
        while (Last < index)
            _puts.Add(Add(Request(4, (1, $"k{Last + 1}"), (2, "v"))).Last);
        return this;
    }

    /// <summary>Writes a snapshot of etcd's v2 store.</summary>
    public void Snapshot(
        SimulatedDisk disk,
        ulong index,
        ulong[] listed,
        ulong[] voters,
        ulong[] learners,
        string userKeys = ""
    )
    {
        var members = listed.Select(id =>
            $"'{id:x}':{{'Children':{{'raftAttributes':{{'Value':'{Json(id).Replace("\"", "\\\"", StringComparison.Ordinal)}'}}}}}}"
        );
        var store =
            "{'Root':{'Children':{'0':{'Children':{'members':{'Children':{"
            + string.Join(',', members)
            + "}}}},'1':{'Children':{"
            + userKeys
            + "}}}}}";
        var snapshot = Message((1, store.Replace('\'', '"')));
        disk.CreateDirectory(Places.StoreDirectory);
        disk.WriteAll(
            $"{Places.StoreDirectory}/{2:x16}-{index:x16}.snap",
            Message((1, Crc32C.Of(snapshot)), (2, snapshot))
        );
        Log.Snapshot(index, 2, voters, learners);
    }

    public SimulatedDisk WriteTo(SimulatedDisk disk)
    {
        Log.WriteTo(disk, Places.WalDirectory);
        disk.CreateDirectory(Places.StoreDirectory);
        disk.WriteAll(Places.StoreDirectory + "/db", Database());
        foreach (var directory in new[] { "/", Places.DataDirectory, Places.MemberDirectory })
            disk.SyncDirectory(directory);
        return disk;
    }

    public byte[] Database()
    {
        var pages = new ByteWriter();
        var layout = Write(new BoltWriter(new ByteWriter(), default));
        Write(new BoltWriter(pages, layout));
        return pages.ToArray();
    }

    private BoltLayout Write(BoltWriter file)
    {
        void Bucket(string name, IEnumerable<(byte[] Key, byte[] Value)> records)
        {
            file.BeginBucket(Text(name));
            foreach (
                var (key, value) in records.OrderBy(record => Convert.ToHexString(record.Key), StringComparer.Ordinal)
            )
                file.Add(key, value);
            file.EndBucket();
        }

        var term = AppliedTerm ?? (Applied > (ulong)Listed.Count ? 2UL : 1);
        Bucket("cluster", ClusterBucket.Select(record => (Text(record.Key), Text(record.Value))));
        Bucket("key", _puts.Where(index => index <= Applied).Select((index, i) => Pair(index, i + 2)));
        Bucket("members", Listed.Select(member => (Text($"{member.Key:x}"), Text(member.Value))));
        Bucket(
            "meta",
            new[] { (Text("consistent_index"), Number(Applied)), (Text("term"), Number(term)) }.Take(term == 0 ? 1 : 2)
        );
        return file.Finish();
    }

    private static (byte[], byte[]) Pair(ulong index, long revision) =>
        (
            [.. Number((ulong)revision), (byte)'_', .. Number(0)],
            new KeyValue
            {
                Key = ByteString.CopyFromUtf8($"k{index}"),
                Value = ByteString.CopyFromUtf8("v"),
                CreateRevision = revision,
                ModRevision = revision,
                Version = 1,
            }.ToByteArray()
        );

    private static byte[] Text(string text) => Encoding.UTF8.GetBytes(text);

    private static byte[] Number(ulong value)
    {
        var bytes = new byte[8];
        BinaryPrimitives.WriteUInt64BigEndian(bytes, value);
        return bytes;
    }
}
