using KvStore.Primitives;
using static KvStore.Wal.Tests.LogFixture;

namespace KvStore.Wal.Tests;

/// <summary>
/// D1, D5: a torn write after the last synced record never keeps the log from opening, and is never read as a record.
/// </summary>
public sealed class TornTailTests
{
    private readonly LogFixture _fixture = new();

    /// <summary>
    /// D1: the last record is zeroed from each byte on in turn. All earlier records, which were
    /// acknowledged, must survive.
    /// </summary>
    [Theory]
    [InlineData(10)]
    [InlineData(1500)]
    public void LastRecord_ZeroedFromAnyByte_BootsWithEverythingBefore(int lastBytes)
    {
        var (acknowledged, all, path, start, end) = LogWithLastRecord(lastBytes);
        for (var from = start; from < end; from++)
        {
            var content = all.ToArray();
            content.AsSpan(from, end - from).Clear();
            _fixture.Disk.WriteAll(path, content);
            var recovered = _fixture.Recover();
            WriteAheadLogTests.AssertSame(acknowledged, recovered.Entries);
            // Recovery has removed the torn write, so the next process finds a clean end of the log and can append.
            var log = _fixture.Open();
            _fixture.Recovered.RepairedBytes.Should().Be(0);
            log.Append(null, Entries(11, 1, term: 2));
            log.Sync();
            WriteAheadLogTests.AssertSame([.. acknowledged, Entry(11, term: 2)], _fixture.Recover().Entries);
        }
    }

    /// <summary>D1: after a power loss, any subset of an unsynced batch's sectors may have reached the disk.</summary>
    [Fact]
    public void UnsyncedBatch_AnySectorsMissing_BootsWithEverythingSynced()
    {
        for (ulong seed = 0; seed < 300; seed++)
        {
            var fixture = new LogFixture(seed, segmentBytes: 32 << 10);
            var log = fixture.Open();
            log.Append(State(1, commit: 5), Entries(1, 10));
            log.Sync();
            log.Append(State(1, commit: 12), Entries(11, 8, bytes: 700));
            var file = fixture.Disk;
            Flush(log);
            file.LosePower(KvStore.Simulation.PowerLoss.KeepSome);
            var recovered = fixture.Recover();
            WriteAheadLogTests.AssertSame(Entries(1, 10), [.. recovered.Entries.Take(10)]);
            WriteAheadLogTests.AssertSame(
                Entries(11, recovered.Entries.Count - 10, bytes: 700),
                [.. recovered.Entries.Skip(10)]
            );
        }
    }

    // Forces a write without a sync, by appending an entry that fills the log's buffer.
    private static void Flush(WriteAheadLog log) => log.Append(null, Entries(19, 1, bytes: 8000));

    /// <summary>D5: the zeros of preallocated space are neither records nor a torn write.</summary>
    [Fact]
    public void PreallocatedSpace_NeverReadAsRecords()
    {
        _fixture.Open();
        var recovered = _fixture.Recover();
        recovered.Entries.Should().BeEmpty();
        _fixture.Recovered.RepairedBytes.Should().Be(0);
        _fixture.Disk.ReadAll(_fixture.Segments()[0]).Length.Should().Be(4096);
    }

    /// <summary>
    /// D5: a segment gets its final name only after its header is written. Recovery deletes a segment with a temporary
    /// name.
    /// </summary>
    [Fact]
    public void UnfinishedSegment_Removed()
    {
        _fixture.Open();
        _fixture.Disk.WriteAll(LogFixture.Directory + "/0000000000000002-0000000000000001.wal.new", "half"u8);
        _fixture.Recover();
        _fixture.Disk.List(LogFixture.Directory).Should().NotContain(n => n.EndsWith(".new", StringComparison.Ordinal));
    }

    private (LogEntry[] Acknowledged, byte[] All, string Path, int Start, int End) LogWithLastRecord(int lastBytes)
    {
        var acknowledged = Entries(1, 10);
        var log = _fixture.Open();
        log.Append(State(1), acknowledged);
        log.Sync();
        var path = _fixture.Segments()[^1];
        var start = LastWritten(_fixture.Disk.ReadAll(path));
        log.Append(null, Entries(11, 1, bytes: lastBytes));
        log.Sync();
        _fixture.Disk.Kill();
        var all = _fixture.Disk.ReadAll(path);
        return (acknowledged, all, path, (start + 7) / 8 * 8, LastWritten(all));
    }

    private static int LastWritten(byte[] content) => content.AsSpan().LastIndexOfAnyExcept((byte)0) + 1;
}
