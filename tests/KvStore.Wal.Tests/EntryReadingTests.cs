using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Wal.Tests;

public sealed class EntryReadingTests
{
    /// <summary>Entries are appended, overwritten and cut at random, over many segments and restarts.</summary>
    [Theory]
    [InlineData(1, 4096, 300)]
    [InlineData(2, 1 << 20, 40_000)]
    public void EveryEntry_IsReadAsItWasWrittenLast(ulong seed, long segmentBytes, int bytesMax)
    {
        var fixture = new LogFixture(seed, segmentBytes);
        var chance = new Prng(seed);
        fixture.Options = fixture.Options with { LoadedBytesMax = 3 * bytesMax };
        var log = fixture.Open();
        var model = new List<LogEntry>();
        var commit = 0;
        var mark = 0;
        var start = 0;
        for (ulong term = 1; term < 80; term++)
        {
            var kept = chance.Chance(1, 3) ? (int)chance.Between(commit, model.Count) : model.Count;
            var entries = LogFixture.Entries(
                (ulong)kept + 1,
                (int)chance.Between(1, 9),
                term,
                (int)chance.Between(0, bytesMax)
            );
            model = [.. model[..kept], .. entries];
            commit = (int)chance.Between(commit, kept);
            log.Append(LogFixture.State(term, commit: (ulong)commit), entries);
            if (commit > mark && chance.Chance(1, 5))
            {
                mark = (int)chance.Between(mark + 1, commit);
                start = chance.Chance(1, 4) ? (int)chance.Between(start, mark) : start;
                log.MarkFlushed(new LogIndex((ulong)mark), new LogIndex((ulong)start));
                log.RemovePrefix(new LogIndex((ulong)start));
            }

            log.Sync();
            if (chance.Chance(1, 8))
            {
                log.Dispose();
                log = fixture.Open();
                (log.Mark.Value, log.FirstIndex.Value).Should().Be(((ulong)mark, (ulong)start + 1));
                Show(fixture.Recovered.Entries).Should().Equal(Show(model[(int)fixture.Recovered.Start.Index.Value..]));
                fixture
                    .Recovered.Entries.Where(entry => entry.Index.Value <= (ulong)commit)
                    .Sum(static entry => entry.Data.Length)
                    .Should()
                    .BeLessThanOrEqualTo(3 * bytesMax);
            }

            var from = (int)chance.Between(start, model.Count - 1);
            Show(Read(log, model[from].Index)).Should().Equal(Show(model[from..]));
        }

        log.Dispose();
    }

    [Fact]
    public void DamagedEntry_IsNotRead()
    {
        var fixture = new LogFixture();
        using var log = fixture.Open();
        log.Append(LogFixture.State(1), LogFixture.Entries(1, 3, bytes: 500));
        log.Sync();
        using (var file = fixture.Disk.Open(fixture.Segments()[0]))
            file.WriteAt(1000, "damage"u8);

        Invoking(() => Read(log, new LogIndex(1)))
            .Should()
            .ThrowExactly<StorageException>()
            .WithMessage("*damaged*entry 2 cannot be read");
    }

    /// <summary>
    /// Opening the log must skip old segments that are kept only for lagging members. The test damages such a segment,
    /// so that reading it would fail.
    /// </summary>
    [Fact]
    public void KeptSegments_AreReadOnlyForAMember()
    {
        var fixture = WithKeptSegments();
        fixture.Disk.FlipBit(fixture.Segments()[1], 1000, 0);
        using var log = fixture.Open();

        (log.FirstIndex.Value, fixture.Recovered.Entries[0].Index.Value).Should().Be((1UL, 101UL));
        Show(Read(log, new LogIndex(50))).Should().Equal(Show(LogFixture.Entries(50, 71, bytes: 500)));
        Invoking(() => Read(log, new LogIndex(1))).Should().ThrowExactly<StorageException>().WithMessage("*damaged*");
    }

    [Fact]
    public void KeptSegments_DeletedByHand_AreNotMissed()
    {
        var fixture = WithKeptSegments();
        fixture.Disk.Delete(fixture.Segments()[2]);
        using var log = fixture.Open();

        log.FirstIndex.Value.Should().Be(22, "a segment has seven entries");
        Read(log, log.FirstIndex).Should().HaveCount(99);
    }

    [Fact]
    public void KeptSegments_OnAFullDisk_AreDeletedAtStartup()
    {
        var fixture = WithKeptSegments();
        fixture.Disk.CapacityBytes = fixture.Disk.UsedBytes;
        using var log = fixture.Open();

        log.FirstIndex.Value.Should().Be(99);
        log.Append(null, LogFixture.Entries(121, 50, bytes: 500));
        log.Sync();
    }

    [Fact]
    public void EntryDeepInASegment_IsFoundInShortSteps()
    {
        var fixture = new LogFixture(segmentBytes: 10 << 20);
        using (var written = fixture.Open())
        {
            written.Append(LogFixture.State(1, commit: 10), LogFixture.Entries(1, 10, bytes: 1_000_000));
            written.MarkFlushed(new LogIndex(10), start: LogIndex.Zero);
            written.Append(null, LogFixture.Entries(11, 1, bytes: 1_000_000));
            written.Sync();
        }

        using var log = fixture.Open();
        var read = new List<LogEntry>();
        var calls = 0;
        for (; read.Count == 0; calls++)
            log.ReadSome(new LogIndex(9), log.LastIndex, bytesMax: 1 << 20, read);

        (calls, read.Single().Index.Value).Should().Be((2, 9UL));
    }

    [Fact]
    public void Start_CopiesOnlyTheEntriesThatItKeeps()
    {
        const int LogBytes = 20_000_000;
        var fixture = new LogFixture(seed: 1, segmentBytes: 32 << 20);
        fixture.Options = fixture.Options with { LoadedBytesMax = LogBytes / 100 };
        using (var log = fixture.Open())
        {
            for (ulong first = 1; first < 1000; first += 10)
                log.Append(LogFixture.State(1, commit: first), LogFixture.Entries(first, 10, 1, LogBytes / 1000));
            log.Sync();
        }

        // A later record proves that the entries were synced, so that the next open does not rewrite them.
        using (var log = fixture.Open())
        {
            log.Append(LogFixture.State(1, commit: 1000), []);
            log.Sync();
        }

        var before = GC.GetAllocatedBytesForCurrentThread();
        using var opened = fixture.Open();

        (GC.GetAllocatedBytesForCurrentThread() - before).Should().BeLessThan(LogBytes / 4);
        fixture.Recovered.Entries[^1].Index.Value.Should().Be(1000);
    }

    /// <summary>Returns a log of 120 entries, of which the first 100 are marked as flushed to the store.</summary>
    private static LogFixture WithKeptSegments()
    {
        var fixture = new LogFixture();
        using var log = fixture.Open();
        log.Append(LogFixture.State(1, commit: 100), LogFixture.Entries(1, 100, bytes: 500));
        log.MarkFlushed(new LogIndex(100), start: LogIndex.Zero);
        log.Append(null, LogFixture.Entries(101, 20, bytes: 500));
        log.Sync();
        return fixture;
    }

    private static List<LogEntry> Read(WriteAheadLog log, LogIndex from)
    {
        var read = new List<LogEntry>();
        while (from + (ulong)read.Count <= log.LastIndex)
            log.ReadSome(from + (ulong)read.Count, log.LastIndex, bytesMax: 50_000, read);
        return read;
    }

    private static IEnumerable<(LogIndex, Term, uint)> Show(IEnumerable<LogEntry> entries) =>
        entries.Select(static entry => (entry.Index, entry.Term, Crc32C.Of(entry.Data.Span)));
}
