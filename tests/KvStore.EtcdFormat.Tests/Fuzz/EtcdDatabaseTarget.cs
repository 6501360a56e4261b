using System.Buffers.Binary;
using System.Text;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;
using KvStore.Testing;

namespace KvStore.EtcdFormat.Tests;

/// <summary>
/// Fuzzes etcd's database format, which is also its backup format. The fuzz input is split into parts. The first part
/// says whether the rest are raw pages, or the buckets, keys and values of records. A file that a restore accepts must
/// let a member start, with the keys that `get --snapshot` shows.
/// </summary>
public sealed class EtcdDatabaseTarget : FuzzTarget
{
    public override IEnumerable<string> Words =>
        [
            EtcdFile.Limits,
            EtcdFile.Settings,
            EtcdFile.RemovedMembers,
            "clusterVersion",
            "downgrade",
            "storageVersion",
            "\"isLearner\":true",
            "\"enabled\":true",
        ];

    public override IEnumerable<byte[]> StartingInputs()
    {
        var cluster = TestCluster.Found(1, seed: 1);
        var etcd = new EtcdMember(1, 1, 2).PutUpTo(4);
        etcd.Applied = 4;
        foreach (
            var file in new[]
            {
                SnapshotFixture.Save(cluster, SnapshotFixture.Member(cluster, keys: 10))[..^SnapshotImage.SumBytes],
                etcd.Database(),
            }
        )
        {
            yield return Parts.Join([
                [(byte)'p'],
                .. file.Chunk(BoltFormat.PageBytes).Select(static page => page.AsSpan().TrimEnd((byte)0).ToArray()),
            ]);
            yield return Parts.Join([
                [(byte)'r'],
                .. RecordsOf(SnapshotFixture.Open(file)),
            ]);
        }
    }

    protected override bool Read(byte[] input)
    {
        var file = Parts.Split(input) switch
        {
            [[(byte)'p'], .. var pages] => OfPages(pages),
            [[(byte)'r'], .. var records] => OfRecords(records),
            _ => input,
        };
        var disk = new SimulatedDisk(new Prng(1));
        disk.WriteAll("db", file);
        using var store = SnapshotFixture.NewStore();
        List<string>? shown = null;
        var isSound =
            Accepts(() => EtcdDatabase.Read(disk, "db", isInUse: false))
            & Accepts(() => SnapshotStatus.Of(SnapshotFixture.Open(file)))
            & Accepts(() => shown = KeysOf(new SnapshotKeys(SnapshotFixture.Open(file))));
        if (!Accepts(() => SnapshotRestore.Fill(store, SnapshotFixture.Open(file), bump: 0)))
            return false;
        SnapshotFixture.Start(store);
        Assert.Equal(shown, SnapshotFixture.Live(store).Select(static pair => pair.Key));
        return isSound;
    }

    private static bool Accepts(Action read)
    {
        try
        {
            read();
            return true;
        }
        catch (StorageException)
        {
            return false;
        }
    }

    private static List<string> KeysOf(SnapshotKeys keys)
    {
        var found = keys.Find([0], [0], keys.Latest, isDescending: false, passBytes: 1000).ToList();
        found.ForEach(key => keys.ValueOf(key));
        return found.ConvertAll(static key => Encoding.UTF8.GetString(key.Key.Span));
    }

    private static byte[] OfPages(List<byte[]> pages)
    {
        var file = new ByteWriter();
        foreach (var (number, content) in pages.Index())
        {
            var page = file.Take((content.Length / BoltFormat.PageBytes * BoltFormat.PageBytes) + BoltFormat.PageBytes);
            page.Clear();
            content.CopyTo(page);
            if (number < 2 && page.Slice(BoltFormat.PageHeaderBytes, BoltFormat.MetaBytes) is var meta)
                BinaryPrimitives.WriteUInt64LittleEndian(
                    meta[^sizeof(ulong)..],
                    BoltFormat.Sum(meta[..^sizeof(ulong)])
                );
        }

        return file.ToArray();
    }

    private static byte[] OfRecords(List<byte[]> parts)
    {
        var records = parts
            .Chunk(3)
            .Where(static record => record is [{ Length: > 0 and < 20 }, { Length: > 0 and < 1000 }, _])
            .Select(static record =>
                (Bucket: Convert.ToHexString(record[0]), Key: Convert.ToHexString(record[1]), Value: record[2])
            )
            .DistinctBy(static record => (record.Bucket, record.Key))
            .OrderBy(static record => record.Bucket, StringComparer.Ordinal)
            .ThenBy(static record => record.Key, StringComparer.Ordinal)
            .ToList();
        var file = new ByteWriter();
        Write(new BoltWriter(file, Write(new BoltWriter(new ByteWriter(), default))));
        Assert.Equal(
            Parts.Join(
                records.SelectMany(static record =>
                    new[] { Convert.FromHexString(record.Bucket), Convert.FromHexString(record.Key), record.Value }
                )
            ),
            Parts.Join(RecordsOf(SnapshotFixture.Open(file.ToArray())))
        );
        return file.ToArray();

        BoltLayout Write(BoltWriter writer)
        {
            foreach (var bucket in records.GroupBy(static record => record.Bucket))
            {
                writer.BeginBucket(Convert.FromHexString(bucket.Key));
                foreach (var record in bucket)
                    writer.Add(Convert.FromHexString(record.Key), record.Value);
                writer.EndBucket();
            }

            return writer.Finish();
        }
    }

    private static List<byte[]> RecordsOf(SnapshotSource source)
    {
        var records = new List<byte[]>();
        foreach (var bucket in source.Buckets)
        {
            for (var cursor = source.Pages.Scan(bucket); cursor.MoveNext(); )
                records.AddRange(bucket.NameBytes.ToArray(), cursor.Key.ToArray(), cursor.Value.ToArray());
        }

        return records;
    }
}
