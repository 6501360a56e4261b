using System.Globalization;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.EtcdFormat.Tests;

/// <summary>Checks the reader of etcd's log against a model of a raft member, with seeded random histories.</summary>
public sealed class EtcdLogTests
{
    private const string Directory = "wal";

    private static readonly int _seeds = int.Parse(
        Environment.GetEnvironmentVariable("KVSTORE_ETCD_LOGS") ?? "300",
        CultureInfo.InvariantCulture
    );
    private static readonly int _first = int.Parse(
        Environment.GetEnvironmentVariable("KVSTORE_SEED") ?? "1",
        CultureInfo.InvariantCulture
    );

    [Fact]
    public void AnyHistory_IsReadAsTheModelHasIt() =>
        ForSeeds((history, disk, _) => Read(disk).Should().Be(history.Described()));

    /// <summary>A crash can leave any sectors of the last write unwritten, or truncate the file.</summary>
    [Fact]
    public void TornWrite_LosesNothingThatWasSynced() =>
        ForSeeds(
            (history, disk, prng) =>
            {
                var synced = history.Writer.Offset;
                var possible = new List<string> { history.Described() };
                for (var i = 0; i < 4; i++)
                {
                    history.Append();
                    possible.Add(history.Described());
                }

                history.Writer.WriteTo(disk, Directory);
                var last = EtcdLogWriter.PathOf(Directory, history.Writer.Segments - 1);
                var bytes = disk.ReadAll(last);
                for (var at = synced; at < bytes.Length; at += 512 - (at % 512))
                {
                    if (prng.Chance(1, 3))
                        bytes.AsSpan(at, Math.Min(512 - (at % 512), bytes.Length - at)).Clear();
                }

                disk.WriteAll(
                    last,
                    bytes.AsSpan(0, prng.Chance(1, 3) ? (int)prng.Between(synced, history.Writer.Offset) : bytes.Length)
                );
                possible.Should().Contain(Read(disk));
            }
        );

    /// <summary>Bits are also flipped in the lengths and types of records, which no checksum covers.</summary>
    [Fact]
    public void FlippedBit_IsRefusedOrChangesNothing()
    {
        var refused = 0;
        ForSeeds(
            (history, disk, prng) =>
            {
                // Leave the last record undamaged: a wrong record type is detected only through later records.
                var end = history.Writer.Offset;
                history.Commit();
                history.Writer.WriteTo(disk, Directory);
                for (var i = 0; i < 10; i++)
                {
                    var segment = prng.Below(history.Writer.Segments);
                    var path = EtcdLogWriter.PathOf(Directory, segment);
                    var offset = prng.Below(segment == history.Writer.Segments - 1 ? end : disk.ReadAll(path).Length);
                    var bit = prng.Below(8);
                    disk.FlipBit(path, offset, bit);
                    var read = TryRead(disk);
                    refused += read is null ? 1 : 0;
                    (read is null || read == history.Described() || LooksTorn(disk.ReadAll(path), end))
                        .Should()
                        .BeTrue($"bit {bit} at {offset} of {path} was flipped");
                    disk.FlipBit(path, offset, bit);
                }
            }
        );
        refused.Should().BeGreaterThan(_seeds * 9);
    }

    /// <summary>
    /// Adds random records with valid checksums to an etcd log, and overwrites random bytes. The reader may refuse the
    /// log, but any other exception fails the test.
    /// </summary>
    [Fact]
    public void Garbage_IsRefusedOrGivesALogWithoutGaps() =>
        ForSeeds(
            (history, disk, prng) =>
            {
                ulong Number() =>
                    prng.Below(4) switch
                    {
                        0 => prng.NextUInt64(),
                        1 => ulong.MaxValue - prng.Below(2UL),
                        _ => prng.Below(40UL),
                    };
                for (var i = prng.Below(4); i > 0; i--)
                    history.Writer.Record(
                        prng.Below(7),
                        EtcdLogWriter.Message((1, prng.Chance(1, 2) ? 0 : Number()), (2, Number()), (3, Number()))
                    );
                history.Writer.WriteTo(disk, Directory);
                var path = EtcdLogWriter.PathOf(Directory, prng.Below(history.Writer.Segments));
                var bytes = disk.ReadAll(path);
                for (var i = prng.Below(3); i > 0; i--)
                    prng.Fill(bytes.AsSpan(prng.Below(bytes.Length - 16), 1 + prng.Below(16)));
                disk.WriteAll(path, bytes.AsSpan(0, prng.Chance(1, 8) ? prng.Below(bytes.Length) : bytes.Length));
                if (TryRead(disk) is not null)
                {
                    var log = EtcdLog.Read(disk, Directory, LogIndex.Zero, static (_, _) => true);
                    log.Entries.Select(entry => entry.Index)
                        .Should()
                        .Equal(log.Entries.Select((_, i) => log.Snapshot.Index + (ulong)i + 1));
                    (log.HardState.Commit <= log.LastIndex).Should().BeTrue();
                }
            }
        );

    [Fact]
    public void MissingSegment_IsRefused_UnlessASnapshotReplacesIt()
    {
        var disk = new SimulatedDisk(new Prng(1));
        var writer = new EtcdLogWriter(member: 1);
        writer.Entry(1, 1, []);
        writer.Cut();
        writer.Entry(1, 2, []);
        writer.Save(1, 1, 2);
        string? WithoutFirst()
        {
            writer.WriteTo(disk, Directory);
            disk.Delete(EtcdLogWriter.PathOf(Directory, 0));
            return TryRead(disk);
        }

        WithoutFirst().Should().BeNull();
        writer.Snapshot(1, 1);
        WithoutFirst().Should().Be(Describe(writer.State, 1, [(1, 2, [])]));
    }

    /// <summary>
    /// True if a disk sector of the segment begins or ends with eight zero bytes. A reader may then be unable to tell
    /// damage from a torn write.
    /// </summary>
    private static bool LooksTorn(byte[] segment, int end) =>
        Enumerable
            .Range(0, Math.Min(segment.Length, end) / 8)
            .Any(word => word % 64 is 0 or 63 && BitConverter.ToUInt64(segment, 8 * word) == 0);

    private static void ForSeeds(Action<History, SimulatedDisk, Prng> test)
    {
        for (var seed = _first; seed < _first + _seeds; seed++)
        {
            var prng = new Prng((ulong)seed);
            var history = new History(prng);
            var disk = new SimulatedDisk(prng.Fork());
            history.Writer.WriteTo(disk, Directory);
            Record.Exception(() => test(history, disk, prng)).Should().BeNull($"seed {seed} passes");
        }
    }

    private static string Read(SimulatedDisk disk)
    {
        var log = EtcdLog.Read(disk, Directory, LogIndex.Zero, static (_, _) => true);
        return Describe(
            log.HardState,
            log.Snapshot.Index.Value,
            log.Entries.Select(entry => (entry.Term.Value, entry.Index.Value, entry.Data))
        );
    }

    private static string? TryRead(SimulatedDisk disk)
    {
        try
        {
            return Read(disk);
        }
        catch (StorageException refused) when (refused.Failure == StorageFailure.Corrupt)
        {
            return null;
        }
    }

    private static string Describe(
        HardState state,
        ulong snapshot,
        IEnumerable<(ulong Term, ulong Index, byte[] Data)> entries
    ) =>
        $"{state} after {snapshot}: {string.Join(' ', entries.Select(entry => $"{entry.Index}/{entry.Term}/{Crc32C.Of(entry.Data):x}"))}";

    /// <summary>
    /// A model of an etcd follower that writes a random log. It appends and overwrites entries, takes and receives
    /// snapshots, and crashes while it receives a snapshot.
    /// </summary>
    private sealed class History
    {
        private readonly Prng _prng;
        private readonly List<(ulong Term, ulong Index, byte[] Data)> _entries = [];
        private ulong _term = 2;
        private ulong _snapshot;
        private ulong _commit;

        public History(Prng prng)
        {
            _prng = prng;
            Action[] steps =
            [
                Append,
                Append,
                Append,
                Append,
                Commit,
                Replace,
                TakeSnapshot,
                ReceiveSnapshot,
                LoseSnapshot,
                Writer.Cut,
            ];
            for (var i = prng.Below(50); i > 0; i--)
                steps[prng.Below(steps.Length)]();
        }

        public EtcdLogWriter Writer { get; } = new(member: 0xabcdef0123456789);

        private ulong Last => _snapshot + (ulong)_entries.Count;

        public string Described() => Describe(Writer.State, _snapshot, _entries);

        public void Append()
        {
            var data = new byte[_prng.Below(_prng.Chance(1, 5) ? 1500 : 40) + 8];
            // Avoid zeros: a sector of zeros makes damage look like a torn write, to etcd too.
            Array.Fill(data, (byte)(1 + _prng.Below(255)));
            _entries.Add((_term, Last + 1, data));
            Writer.Entry(_term, Last, data);
        }

        public void Commit() => Writer.Save(_term, _prng.NextUInt64(), _commit += _prng.Below(Last - _commit + 1));

        private void Replace()
        {
            var kept = _commit + _prng.Below(Last - _commit + 1);
            _entries.RemoveAll(entry => entry.Index > kept);
            _term++;
            Append();
        }

        private void TakeSnapshot()
        {
            if (_commit == _snapshot)
                return;
            Writer.Snapshot(_commit, _entries[(int)(_commit - _snapshot - 1)].Term);
            _entries.RemoveAll(entry => entry.Index <= _commit);
            _snapshot = _commit;
        }

        private void ReceiveSnapshot()
        {
            _snapshot = _commit += 1 + _prng.Below(10UL);
            Writer.Snapshot(_snapshot, ++_term);
            _entries.Clear();
            Commit();
        }

        private void LoseSnapshot() => Writer.Snapshot(1_000_000, _term);
    }
}
