using static KvStore.Wal.Tests.LogFixture;

namespace KvStore.Wal.Tests;

public sealed class RecordCheckTests
{
    /// <summary>The page cache may have a sound copy of a record that is damaged on the disk.</summary>
    [Fact]
    public void Step_WhoseLastRecordReachesBeyondIt_EvictsAllOfThatRecord()
    {
        var fixture = new LogFixture(segmentBytes: 1 << 20);
        using var log = fixture.Open();
        log.Append(State(term: 1), Entries(first: 1, count: 3, bytes: 100_000));
        log.Sync();
        var evictedEnd = 0L;
        fixture.Disk.OnEvicted = (offset, bytes) => evictedEnd = offset + bytes;

        var next = new RecordCheck(fixture.Disk, LogFixture.Directory, log).Read(default, bytesMax: 4096);

        next!.Value.Offset.Should().BeInRange(100_000, evictedEnd);
    }
}
