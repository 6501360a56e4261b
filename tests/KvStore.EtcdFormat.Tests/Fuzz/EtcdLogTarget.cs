using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;
using KvStore.Testing;
using KvStore.Wal;
using static KvStore.EtcdFormat.Tests.EtcdLogWriter;

namespace KvStore.EtcdFormat.Tests;

/// <summary>
/// Fuzzes the WAL of an etcd member whose database has applied two entries. The fuzz input is split into parts, each
/// with a record's type and data. If KvStore accepts this data directory, the converted log must open, and its entries
/// must be applicable.
/// </summary>
public sealed class EtcdLogTarget : FuzzTarget
{
    // These type bytes of the fuzz input are commands, not WAL record types. In order, they start the next WAL file,
    // write the v2 store's file, add bytes after the last record, and select a later etcd version.
    private const byte Cut = 4;
    private const byte V2Store = 6;
    private const byte Tail = 7;
    private const byte Later = 8;

    public override IEnumerable<string> Words =>
        [
            "PUT",
            "POST",
            "/0/members/1/attributes",
            "/1/key",
            "\"isPromote\":true",
            "\"isLearner\":true",
            "\"clientURLs\":[\"a\"]",
            "\"removed_members\"",
            "null",
        ];

    public override IEnumerable<byte[]> StartingInputs()
    {
        static byte[] Entry(ulong index, byte[] data, int type = 0) =>
            [2, .. Message((1, type), (2, 2), (3, index), (4, data))];
        static byte[] State(ulong commit) => [3, .. Message((1, 2), (2, 1), (3, commit))];
        var put = EtcdMember.Request(4, (1, "k"), (2, "v"));
        yield return Parts.Join(
            Entry(2, put),
            State(2),
            [Cut],
            Entry(3, EtcdMember.Change(3, 2), type: 1),
            Entry(4, put),
            [Tail, 16, 0, 0, 0, 0, 0, 0, 0]
        );
        yield return Parts.Join(
            [Later],
            Entry(2, []),
            Entry(3, EtcdMember.Request(8, (1, 5), (2, 7))),
            Entry(4, EtcdMember.Request(1100, (1, "root"), (4, "aGFzaA=="))),
            Entry(5, EtcdMember.Request(1301, (1, 1), (2, Message((1, "m1"), (2, "http://m1:2379"))))),
            Entry(6, EtcdMember.Request(6, (2, Message((2, Message((1, "k")))))))
        );
        yield return Parts.Join(
            Entry(2, Message((1, 9), (2, "PUT"), (3, "/0/members/1/attributes"), (4, """{"name":"m1"}"""))),
            Entry(3, EtcdMember.Change(1, 1), type: 1),
            State(3)
        );
        yield return Parts.Join(
            Entry(2, put),
            State(2),
            [5, .. Message((1, 2), (2, 2), (3, Message((1, 1))))],
            [
                V2Store,
                .. """{"Root":{"Children":{"0":{"Children":{"members":{"Children":{"1":{"Children":{"raftAttributes":{"Value":"{}"}}}}}}}}}}"""u8,
            ]
        );
    }

    protected override bool Read(byte[] input)
    {
        var disk = DiskOf(Parts.Split(input));
        EtcdDirectory directory;
        try
        {
            directory = EtcdDirectory.Read(disk, EtcdMember.Places);
        }
        catch (StorageException)
        {
            return false;
        }

        var stores = new SimulatedStoreProvider(new Prng(1), new SimulatedStoreOptions());
        var own = TakeoverFiles.Converted(EtcdMember.Places);
        directory.Convert(stores, static _ => { });
        using var log = WriteAheadLog.Open(disk, own.WalDirectory, own.Wal, NoTrace.Instance, out var converted);
        Assert.Equal((directory.HardState, directory.Tail.Count), (converted.HardState, converted.Entries.Count));
        using var store = stores.Open(StoreCatalog.Open(disk, stores, own.StoreDirectory).Current);
        var applier = SnapshotFixture.Start(store);
        foreach (var entry in converted.Entries)
            applier.Apply(MembershipCodec.OrNothing(entry), default);
        applier.Commit();
        return true;
    }

    private static SimulatedDisk DiskOf(List<byte[]> parts)
    {
        var etcd = new EtcdMember(1, 1) { Applied = 2 };
        var disk = new SimulatedDisk(new Prng(1));
        disk.CreateDirectory(EtcdMember.Places.StoreDirectory);
        byte[] tail = [];
        foreach (var part in parts)
        {
            switch (part)
            {
                case [Cut]:
                    etcd.Log.Cut();
                    break;
                case [Later]:
                    etcd.ClusterBucket["clusterVersion"] = "3.6.0";
                    break;
                case [Tail, .. var bytes]:
                    tail = bytes;
                    break;
                case [V2Store, .. var json] when Message((1, json)) is var snapshot:
                    disk.WriteAll(
                        $"{EtcdMember.Places.StoreDirectory}/{2:x16}-{2:x16}.snap",
                        Message((1, Crc32C.Of(snapshot)), (2, snapshot))
                    );
                    break;
                case [var type, .. var data]:
                    etcd.Log.Record(type, data);
                    break;
            }
        }

        etcd.WriteTo(disk);
        var last = PathOf(EtcdMember.Places.WalDirectory, etcd.Log.Segments - 1);
        disk.WriteAll(last, [.. disk.ReadAll(last).AsSpan(0, etcd.Log.Offset), .. tail, .. new byte[1024]]);
        return disk;
    }
}
