using Google.Protobuf;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Mvcc;
using KvStore.StateMachine;
using KvStore.Testing;

namespace KvStore.EtcdFormat.Tests;

/// <summary>Tests snapshots and restored stores whose keys or leases do not fit into memory.</summary>
public sealed class LargeSnapshotTests
{
    [Theory]
    [InlineData(long.MaxValue, 1, 1)]
    [InlineData(0, 5, 20)]
    [InlineData(20_000, 5, 20)]
    public void Status_OfMoreKeysThanFit_IsExact_WithAnyRoomOnDisk(long roomBytes, int passesMin, int passesMax)
    {
        var prng = new Prng(1);
        var live = new HashSet<string>();
        var records = new List<(byte[], byte[])>();
        for (var revision = 2; revision < 3000; revision++)
        {
            var key = $"k{prng.Below(1000)}";
            var isDeletion = prng.Below(4) == 0;
            _ = isDeletion ? live.Remove(key) : live.Add(key);
            records.Add(Record(revision, key, isDeletion, lease: 0));
        }

        var bytes = SnapshotFixture.FileOf((EtcdFile.Keys, records));
        using var snapshot = new LimitedFile(bytes, roomBytes: 0);
        var options = new KeyCountOptions
        {
            CreateFile = () => new LimitedFile([], roomBytes),
            KeysMax = 100,
            RunChanges = 700,
        };

        var status = SnapshotStatus.Of(SnapshotSource.Open(snapshot, "test"), options);

        status.TotalKeys.Should().Be(live.Count);
        status.Should().Be(SnapshotStatus.Of(SnapshotFixture.Open(bytes)));
        ((int)Math.Round((double)snapshot.BytesRead / bytes.Length)).Should().BeInRange(passesMin, passesMax);
    }

    [Fact]
    public void Counter_WithoutATemporaryFile_AllocatesNothingForAKey()
    {
        var changes = Enumerable
            .Range(0, 20_000)
            .Select(static i => new KeyChange(BitConverter.GetBytes(i), isDeletion: false))
            .ToList();
        var count = 0L;

        var allocated = Allocations.Of(() =>
        {
            using var counter = new LiveKeyCounter(new KeyCountOptions { KeysMax = 2000, RunChanges = 100 });
            changes.ForEach(counter.Add);
            count = counter.Count(changes);
        });

        allocated.Should().BeLessThan(changes.Count * KeyChange.Bytes / 2);
        count.Should().Be(changes.Count);
    }

    [Fact]
    public void Import_OfMoreLeasesThanFit_HasOnlyTheMissingOnesAsOrphans()
    {
        const int Leases = SnapshotImport.LeasesMax + 10;
        var keys = Enumerable.Range(1, Leases).Select(static lease => Record(lease + 1, "k", isDeletion: false, lease));
        long[] existing = [1, 5, Leases];
        var leases = existing.Select(static id => (Convert.FromHexString($"{id:x16}"), LeaseRecord(id)));
        var source = SnapshotFixture.Open(
            SnapshotFixture.FileOf((EtcdFile.Keys, [.. keys]), (EtcdFile.Leases, [.. leases]))
        );
        var orphans = new HashSet<long>();
        var orphansBeforeLastKey = 0;

        SnapshotImport.Run(
            source,
            batch =>
            {
                for (var records = batch.Read(); records.MoveNext(); )
                {
                    if (StoredRevisions.IsPair(records.Key))
                        orphansBeforeLastKey = orphans.Count;
                    if (!records.Key.StartsWith(StateTables.Orphans))
                        continue;
                    var id = System.Buffers.Binary.BinaryPrimitives.ReadInt64BigEndian(records.Key[1..]);
                    _ = records.Operation == StoreBatch.Operation.Put ? orphans.Add(id) : orphans.Remove(id);
                }
            },
            bump: 0
        );

        orphansBeforeLastKey.Should().Be(SnapshotImport.LeasesMax, "the leases do not wait in memory for the last key");
        orphans.Count.Should().Be(Leases - existing.Length);
        orphans.Overlaps(existing).Should().BeFalse();
    }

    /// <summary>
    /// Some test keys consist of another key plus bytes that look like a revision, so the two keys' rows interleave in
    /// the store. One revision may change a key several times.
    /// </summary>
    [Fact]
    public void OfflineSweep_LeavesTheSameRows_AsTheSweepOfAMember()
    {
        string[] keys = ["a", "a\0", "a\0\0\0\0\0\0\0\u0005", "a\0\0\0\0\0\0\0\u0009x", "ab", "b"];
        for (var seed = 1UL; seed <= 40; seed++)
        {
            var prng = new Prng(seed);
            var batch = new StoreBatch();
            var live = new HashSet<string>();
            for (var revision = 2; revision <= 14; revision++)
            {
                var changes = 1 + prng.Below(5);
                for (var sub = 0; sub < changes; sub++)
                {
                    var key = keys[prng.Below(keys.Length)];
                    var isDeletion = prng.Below(2) == 0 && live.Remove(key);
                    if (!isDeletion)
                        live.Add(key);
                    var (_, pair) = Record(revision, key, isDeletion, lease: 0);
                    var place = new ItemRevision(new Revision(revision), sub);
                    Assert.Null(StoredRevisions.TryPut(batch, place, isDeletion, pair, new ByteWriter(), out _));
                }
            }

            StoredRevisions.PutCompaction(batch, new Revision(2 + prng.Below(15)), Revision.Zero);
            using var expected = SnapshotFixture.NewStore();
            using var swept = SnapshotFixture.NewStore();
            expected.Write(batch);
            swept.Write(batch);
            var sweep = MvccStore.Open(expected, new MvccOptions(), NoTrace.Instance).Sweep;
            sweep.Next(int.MaxValue).Should().Be(SweepProgress.Finished);

            OfflineSweep.Run(swept, static () => { });

            foreach (var table in "Rk")
                SnapshotFixture
                    .Table(swept, table)
                    .Should()
                    .Equal(SnapshotFixture.Table(expected, table), $"of seed {seed}");
            StoredRevisions.ReadCompaction(swept).Should().Be(StoredRevisions.ReadCompaction(expected));
        }
    }

    private static (byte[] Key, byte[] Value) Record(long revision, string key, bool isDeletion, long lease)
    {
        var place = new byte[EtcdFile.RevisionBytes + 1];
        var length = EtcdFile.WriteRevision(place, new ItemRevision(new Revision(revision), 0), isDeletion);
        var pair = new KeyValue { Key = ByteString.CopyFromUtf8(key) };
        if (!isDeletion)
            pair.MergeFrom(
                new KeyValue
                {
                    CreateRevision = revision,
                    ModRevision = revision,
                    Version = 1,
                    Lease = lease,
                }
            );
        return (place[..length], pair.ToByteArray());
    }

    private static byte[] LeaseRecord(long id)
    {
        var record = new ByteWriter();
        record.WriteInt64Field(1, id);
        record.WriteInt64Field(2, 60);
        return record.ToArray();
    }

    /// <summary>
    /// A file in memory that counts the bytes read, and fails when it would grow beyond <c>roomBytes</c>.
    /// </summary>
    private sealed class LimitedFile(byte[] content, long roomBytes) : IFile
    {
        private byte[] _bytes = content;

        public long BytesRead { get; private set; }

        public long Length => _bytes.Length;

        public int ReadAt(long offset, Span<byte> destination)
        {
            using var file = new MemoryFile(_bytes);
            var read = file.ReadAt(offset, destination);
            BytesRead += read;
            return read;
        }

        public void WriteAt(long offset, ReadOnlySpan<byte> bytes)
        {
            if (offset + bytes.Length > roomBytes)
                throw new StorageException(StorageFailure.NoSpace, "no space left on device");
            Array.Resize(ref _bytes, Math.Max(_bytes.Length, (int)offset + bytes.Length));
            bytes.CopyTo(_bytes.AsSpan((int)offset));
        }

        public void Truncate(long length) => throw new NotSupportedException();

        public void Preallocate(long length) => throw new NotSupportedException();

        public void Sync() => throw new NotSupportedException();

        public void Dispose() { }
    }
}
