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
        var (fixture, chance) = (new LogFixture(seed, segmentBytes), new Prng(seed));
        fixture.Options = fixture.Options with { LoadedBytesMax = 3 * bytesMax };
        var log = fixture.Open();
        var (model, commit, start) = (new List<LogEntry>(), 0, 0);
        for (ulong term = 1; term < 80; term++)
        {
            var kept = chance.Chance(1, 3) ? (int)chance.Between(commit, model.Count) : model.Count;
            var entries = LogFixture.Entries((ulong)kept + 1, (int)chance.Between(1, 9), term, (int)chance.Between(0, bytesMax));
            model = [.. model[..kept], .. entries];
            commit = (int)chance.Between(commit, kept);
            log.Append(LogFixture.State(term, commit: (ulong)commit), entries);
            var first = Math.Max(start, (int)fixture.Recovered.Start.Index.Value);
            if (commit > first && chance.Chance(1, 20))
            {
                start = (int)chance.Between(first + 1, commit);
                log.MarkSnapshot(model[start - 1].Index, model[start - 1].Term, []);
                log.RemovePrefix(model[start - 1].Index);
            }

            log.Sync();
            if (chance.Chance(1, 8))
            {
                log.Dispose();
                log = fixture.Open();
                fixture.Recovered.Mark.Value.Should().Be((ulong)start);
                Show(fixture.Recovered.Entries).Should().Equal(Show(model[(int)fixture.Recovered.Start.Index.Value..]));
                fixture.Recovered.Entries.Where(entry => entry.Index.Value <= (ulong)commit).Sum(static entry => entry.Data.Length)
                    .Should().BeLessThanOrEqualTo(3 * bytesMax);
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

        Invoking(() => Read(log, new LogIndex(1))).Should().ThrowExactly<StorageException>().WithMessage("*damaged*entry 2 cannot be read");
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

        // The second sync proves the first, so that the start does not write the log again.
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

    private static List<LogEntry> Read(WriteAheadLog log, LogIndex from)
    {
        var read = new List<LogEntry>();
        while (from + (ulong)read.Count <= log.LastIndex)
            log.ReadSome(from + (ulong)read.Count, log.LastIndex, read);
        return read;
    }

    private static IEnumerable<(LogIndex, Term, uint)> Show(IEnumerable<LogEntry> entries) =>
        entries.Select(static entry => (entry.Index, entry.Term, Crc32C.Of(entry.Data.Span)));
}
