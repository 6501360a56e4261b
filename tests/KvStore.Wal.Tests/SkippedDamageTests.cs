using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;
using static KvStore.Wal.Tests.LogFixture;

namespace KvStore.Wal.Tests;

/// <summary>
/// WAL-8: a start that skips damage has the right hard state and end, and has lost only committed entries.
/// </summary>
public sealed class SkippedDamageTests
{
    private const int Batches = 50;

    /// <summary>The logs have votes, replaced entries, flushes and snapshots, over several segments.</summary>
    [Theory]
    [InlineData(1UL, 1)]
    [InlineData(2UL, 1)]
    [InlineData(3UL, 300)]
    [InlineData(4UL, 5000)]
    public void Damage_Anywhere_IsRefused_OrCostsOnlyCommittedEntries(ulong seed, int damagedBytes)
    {
        var fixture = Skipping(seed);
        var written = WriteRandomLog(fixture, new Prng(seed));
        var skipped = 0;
        foreach (var path in fixture.Segments())
        {
            var sound = fixture.Disk.ReadAll(path);
            // The last batch is left alone, because damage there may look like a torn write.
            var end = path == fixture.Segments()[^1] ? sound.AsSpan().LastIndexOfAnyExcept((byte)0) - 48 : sound.Length;
            for (var offset = 0; offset < end; offset += 7)
            {
                var disk = fixture.Disk.Copy();
                disk.WriteAll(path, Spoiled(sound, offset, Math.Min(damagedBytes, end - offset)));
                skipped += MustBeRightOrRefused(disk, fixture.Options, written) ? 1 : 0;
            }
        }

        skipped.Should().BeGreaterThan(100);
    }

    [Fact]
    public void Damage_BeforeCommittedEntriesAndAHardState_IsAlwaysSkipped()
    {
        var fixture = Skipping(seed: 1);
        var log = fixture.Open();
        AppendCommitted(log, first: 1, count: 60);
        var ends = fixture.Segments().ToDictionary(static path => path, path => LastWritten(fixture.Disk, path));
        AppendCommitted(log, first: 61, count: 60);
        log.Dispose();

        foreach (var (path, end) in ends)
        {
            for (var offset = 0; offset <= end; offset += 5)
            {
                var disk = fixture.Disk.Copy();
                disk.FlipBit(path, offset, bit: 3);
                using var opened = WriteAheadLog.Open(
                    disk,
                    LogFixture.Directory,
                    fixture.Options,
                    NoTrace.Instance,
                    out _
                );
                (opened.Mark.Value <= 61, opened.LastIndex.Value).Should().Be((true, 120UL));
            }
        }
    }

    [Fact]
    public void Vote_ThatNoLaterRecordRepeats_IsNeverGuessed()
    {
        var fixture = Skipping(seed: 1);
        var log = fixture.Open();
        AppendCommitted(log, first: 1, count: 3);
        log.MarkFlushed(new LogIndex(3), start: LogIndex.Zero);
        log.Sync();
        var path = fixture.Segments()[0];
        log.Append(State(term: 2, vote: 7, commit: 3), []);
        log.Sync();
        for (var index = 4UL; index <= 5; index++)
        {
            log.Append(null, Entries(index, count: 1, term: 2));
            log.Sync();
        }

        byte[] termAndVote = [2, 0, 0, 0, 0, 0, 0, 0, 7];
        fixture.Disk.FlipBit(path, fixture.Disk.ReadAll(path).AsSpan().IndexOf(termAndVote), bit: 0);

        fixture.OpenRefused().Should().Contain("synced records are missing");
    }

    [Fact]
    public void BadSector_IsSkipped_AndFailsNoReadOfItsNeighbours()
    {
        var fixture = new LogFixture(segmentBytes: 64 << 10);
        using (var log = fixture.Open())
            AppendCommitted(log, first: 1, count: 200);
        fixture.Disk.BadSector = (fixture.Segments()[0], 9000);
        fixture.Options = fixture.Options with { SkipsOldDamage = true };

        using var opened = fixture.Open();

        fixture.Recovered.SkippedDamage!.Failure.Should().Be(StorageFailure.Io);
        fixture.Recovered.Entries.Should().HaveCountGreaterThan(50).And.Subject.Last().Index.Value.Should().Be(200);
    }

    [Fact]
    public void BadSector_InEntriesThatTheStoreLacks_EndsTheLogOfARecovery()
    {
        var fixture = new LogFixture(segmentBytes: 64 << 10);
        using (var log = fixture.Open())
            AppendCommitted(log, first: 1, count: 200);
        fixture.Disk.BadSector = (fixture.Segments()[0], 9000);
        fixture.Options = fixture.Options with { SkipsOldDamage = true, EndsAtDamageAfter = new LogIndex(10) };

        using var opened = fixture.Open();

        fixture.Recovered.EndsAtDamage.Should().BeTrue();
        // Each batch takes 96 bytes.
        opened.LastIndex.Value.Should().BeInRange(80, 95);
    }

    /// <summary>WAL-9. The start moves the mark past the damage, and no flush moves it further.</summary>
    [Fact]
    public void Removal_AfterAStartHasMovedTheMark_WritesThatMarkFirst()
    {
        var fixture = Skipping(seed: 1);
        using (var log = fixture.Open())
            AppendCommitted(log, first: 1, count: 120);
        var sound = fixture.Disk.ReadAll(fixture.Segments()[^1]);
        fixture.Disk.FlipBit(fixture.Segments()[^1], offset: 500, bit: 3);
        var opened = fixture.Open();
        var moved = opened.Mark;

        opened.MarkFlushed(moved, start: LogIndex.Zero);
        opened.RemovePrefix(opened.FirstIndex.Previous).Should().BePositive();

        // The damage passes, as an error of a network volume may.
        fixture.Disk.LosePower(PowerLoss.LoseAll);
        fixture.Disk.FlipBit(fixture.Segments()[^1], offset: 500, bit: 3);
        fixture.Disk.ReadAll(fixture.Segments()[^1])[500].Should().Be(sound[500]);
        using var again = fixture.Open();
        (again.Mark, again.LastIndex.Value).Should().Be((moved, 120UL));
    }

    /// <summary>WAL-9. Only the heads of the earlier segments still say whose log this is.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Removal_WhileTheLastHeadIsLost_WaitsForTheNextSegment(bool isFoundByAStart)
    {
        var fixture = Skipping(seed: 1);
        var log = fixture.Open();
        AppendCommitted(log, first: 1, count: 120);
        fixture.Disk.FlipBit(fixture.Segments()[^1], offset: 20, bit: 3);
        if (isFoundByAStart)
        {
            log.Dispose();
            log = fixture.Open();
        }
        else
        {
            log.OnDamaged();
        }

        log.MarkFlushed(log.LastIndex, start: log.LastIndex);
        log.RemovePrefix(log.LastIndex).Should().Be(0);
        log.Dispose();

        using var again = fixture.Open();
        again.EndSegment();
        again.RemovePrefix(again.LastIndex).Should().BePositive();
        fixture.Segments().Should().ContainSingle();
    }

    /// <summary>At some alignments, each counter looks like the frame of a long record.</summary>
    [Theory]
    [InlineData(sizeof(ulong))]
    [InlineData(sizeof(uint))]
    public void Skipping_AValueOfCounters_ReadsTheSegmentOnlyAFewTimes(int counterBytes)
    {
        const int SegmentBytes = 4 << 20;
        for (var alignment = 0; alignment < 8; alignment++)
        {
            var fixture = new LogFixture(segmentBytes: SegmentBytes);
            fixture.Options = fixture.Options with { SkipsOldDamage = true };
            var value = new byte[4096 + 16];
            for (var i = 0; i < 4096 / counterBytes; i++)
                BitConverter.TryWriteBytes(value.AsSpan(alignment + (i * counterBytes)), 1_500_000L + i);
            using (var log = fixture.Open())
            {
                log.Append(null, [new LogEntry(new Term(1), new LogIndex(1), LogEntryKind.Command, value)]);
                AppendCommitted(log, first: 2, count: 5);
            }

            fixture.Disk.FlipBit(fixture.Segments()[0], offset: 1000, bit: 3);
            var read = 0L;
            fixture.Disk.OnRead = (_, bytes) => read += bytes;

            using var opened = fixture.Open();

            fixture.Recovered.SkippedDamage.Should().NotBeNull();
            opened.LastIndex.Value.Should().Be(6);
            read.Should().BeLessThan(5 * SegmentBytes);
        }
    }

    private static LogFixture Skipping(ulong seed)
    {
        var fixture = new LogFixture(seed);
        fixture.Options = fixture.Options with { SkipsOldDamage = true };
        return fixture;
    }

    private static int LastWritten(SimulatedDisk disk, string path) =>
        disk.ReadAll(path).AsSpan().LastIndexOfAnyExcept((byte)0);

    private static void AppendCommitted(WriteAheadLog log, ulong first, int count)
    {
        foreach (var entry in Entries(first, count))
        {
            log.Append(State(term: 1, commit: entry.Index.Value), [entry]);
            log.Sync();
        }
    }

    private static byte[] Spoiled(byte[] sound, int offset, int count)
    {
        var bytes = sound.ToArray();
        if (count == 1)
            bytes[offset] ^= 0x10;
        else
            bytes.AsSpan(offset, count).Clear();
        return bytes;
    }

    /// <summary>Returns the last hard state, and every entry that was not replaced.</summary>
    private static (HardState State, SortedDictionary<ulong, LogEntry> Entries, ulong Last) WriteRandomLog(
        LogFixture fixture,
        Prng chance
    )
    {
        using var log = fixture.Open();
        var entries = new SortedDictionary<ulong, LogEntry>();
        var (term, vote, commit) = (1UL, 1UL, 0UL);
        for (var batch = 0; batch < Batches; batch++)
        {
            var first = log.LastIndex.Value + 1;
            if (chance.Chance(1, 5))
            {
                term++;
                vote = (ulong)chance.Between(1, 5);
                first = (ulong)chance.Between((long)commit + 1, (long)first);
            }

            if (chance.Chance(1, 25))
            {
                commit = log.LastIndex.Value + 5;
                log.MarkSnapshot(new LogIndex(commit), new Term(term));
                first = commit + 1;
            }

            var appended = Entries(first, (int)chance.Between(1, 4), term, bytes: (int)chance.Between(1, 100));
            foreach (var entry in appended)
                entries[entry.Index.Value] = entry;
            commit = (ulong)chance.Between((long)commit, (long)appended[^1].Index.Value);
            log.Append(State(term, vote, commit), appended);
            if (chance.Chance(1, 10))
                log.MarkFlushed(new LogIndex(commit), start: LogIndex.Zero);
            log.Sync();
        }

        return (State(term, vote, commit), entries, log.LastIndex.Value);
    }

    /// <summary>True if damage was skipped. Opens the log twice, because the first opening may move its mark.</summary>
    private static bool MustBeRightOrRefused(
        SimulatedDisk disk,
        WalOptions options,
        (HardState State, SortedDictionary<ulong, LogEntry> Entries, ulong Last) written
    )
    {
        WalRecovery found;
        try
        {
            using var first = WriteAheadLog.Open(disk, LogFixture.Directory, options, NoTrace.Instance, out found);
            if (found.SkippedDamage is not null)
                first.EndSegment();
        }
        catch (StorageException refused) when (refused.Failure == StorageFailure.Corrupt)
        {
            return false;
        }

        using var log = WriteAheadLog.Open(disk, LogFixture.Directory, options, NoTrace.Instance, out var again);
        foreach (var recovered in new[] { found, again })
        {
            Assert.Equal(written.State, recovered.HardState);
            Assert.True(recovered.Mark <= written.State.Commit);
            var expected = written.Entries.Values.Where(entry =>
                entry.Index > recovered.Start.Index && entry.Index.Value <= written.Last
            );
            Assert.Equal(expected.Select(Describe), recovered.Entries.Select(Describe));
        }

        Assert.Equal(written.Last, log.LastIndex.Value);
        return found.SkippedDamage is not null;
    }

    private static string Describe(LogEntry entry) =>
        $"{entry.Index} {entry.Term} {Convert.ToHexString(entry.Data.Span)}";
}
