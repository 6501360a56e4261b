using KvStore.Primitives;

namespace KvStore.Raft.Tests;

public sealed class RaftLogTests
{
    [Fact]
    public void Unload_FreesAppliedEntries_AndKeepsTheirTerms()
    {
        var log = new RaftLog(LogIndex.Zero, Term.Zero, [], [], chunkEntriesMax: 4);
        for (ulong index = 1; index <= 14; index++)
            log.Append(
                new LogEntry(new Term(index < 7 ? 1UL : 2), new LogIndex(index), LogEntryKind.Command, new byte[68])
            );
        log.Restore(committed: new LogIndex(13), applied: new LogIndex(11));

        log.Unload(upTo: new LogIndex(5), bytesMax: 1000);
        log.LoadedBytes.Should().Be(1000);
        log.Unload(upTo: LogIndex.Zero, bytesMax: 0);
        (log.LoadedBytes, log.FirstLoaded.Value, log.UncommittedBytes).Should().Be((600, 9UL, 100));

        Enumerable
            .Range(1, 8)
            .Select(index => log.TermAt(new LogIndex((ulong)index))!.Value.Value)
            .Should()
            .Equal(1, 1, 1, 1, 1, 1, 2, 2);
        log.Compact(new LogIndex(6));
        (log.LoadedBytes, log.FirstIndex.Value, log.TermAt(new LogIndex(6))).Should().Be((600, 7UL, new Term(1)));
    }

    [Fact]
    public void EntriesOnDisk_AreKnownByTheirTermsAlone()
    {
        var last = new LogIndex(1_000_000_000);
        var log = new RaftLog(
            last,
            new Term(5),
            [(new LogIndex(10), new Term(2)), (new LogIndex(500), new Term(5))],
            []
        );

        (log.FirstIndex.Value, log.FirstLoaded).Should().Be((11UL, last.Next));
        new ulong[] { 9, 10, 499, 500 }
            .Select(index => log.TermAt(new LogIndex(index))?.Value)
            .Should()
            .Equal(null, 2UL, 2UL, 5UL);
        log.LastWithTermAtMost(last, new Term(4)).Value.Should().Be(499);
    }

    [Fact]
    public void Log_RandomAppendsCutsAndCompactions_EqualsTheModel()
    {
        var prng = new Prng(7);
        var log = NewLog();
        var model = new List<LogEntry>();
        var term = 1UL;
        for (var round = 0; round < 4_000; round++)
        {
            if (prng.Chance(1, 20) && log.LastIndex > log.Committed)
            {
                var last = (ulong)prng.Between((long)log.Committed.Value, (long)log.LastIndex.Value);
                log.TruncateAfter(new LogIndex(last));
                model.RemoveAll(entry => entry.Index.Value > last);
                term++;
            }
            else if (prng.Chance(1, 30))
            {
                ApplyAll(log);
                log.Compact(new LogIndex((ulong)prng.Between((long)log.StartIndex.Value, (long)log.Applied.Value)));
            }
            else
            {
                AppendBatch(prng, log, model, term);
            }

            AssertEqual(model, log);
        }

        model.Count.Should().BeGreaterThan(10_000);
    }

    // A returned slice stays unchanged when the log changes, because messages may be sent late or twice.
    [Fact]
    public void Slice_ThenTruncateAndAppend_KeepsItsEntries()
    {
        var log = NewLog();
        for (var i = 1UL; i <= 10; i++)
            log.Append(Entry(1, i));
        var slice = log.Slice(new LogIndex(3), bytesMax: long.MaxValue);

        log.TruncateAfter(new LogIndex(4));
        for (var i = 5UL; i <= 40; i++)
            log.Append(Entry(2, i));

        slice.Length.Should().Be(8);
        Assert.All(slice.ToArray(), entry => entry.Term.Should().Be(new Term(1)));
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(64, 2)]
    [InlineData(65, 2)]
    [InlineData(96, 3)]
    [InlineData(1_000_000, 10)]
    public void Slice_WithALimit_HoldsAtLeastOneEntryAndNoMoreThanFit(long bytesMax, int expected)
    {
        var log = NewLog();
        for (var i = 1UL; i <= 10; i++)
            log.Append(Entry(1, i));
        log.Slice(new LogIndex(1), bytesMax).Length.Should().Be(expected);
    }

    [Fact]
    public void TruncateAfter_BelowTheCommitIndex_BreaksAnInvariant()
    {
        var log = NewLog();
        log.Append(Entry(1, 1));
        log.Append(Entry(1, 2));
        log.CommitTo(new LogIndex(2));
        Invoking(() => log.TruncateAfter(new LogIndex(1))).Should().ThrowExactly<InvariantBrokenException>();
    }

    [Fact]
    public void LastWithTermAtMost_RandomTerms_AgreesWithALinearSearch()
    {
        var prng = new Prng(9);
        var log = NewLog();
        var term = 1UL;
        for (var i = 1UL; i <= 300; i++)
            log.Append(Entry(term += (ulong)prng.Below(2) * (ulong)prng.Below(3), i));
        for (var i = 0UL; i <= 310; i++)
        {
            var asked = new Term(prng.Below(term + 3));
            var expected = Math.Min(i, 300);
            while (expected > 0 && i <= 300 && log.TermAt(new LogIndex(expected)) > asked)
                expected--;
            log.LastWithTermAtMost(new LogIndex(i), asked).Should().Be(new LogIndex(expected));
        }
    }

    // RAFT-5: an index that was written, truncated and written again is persisted only when its last write completes.
    [Fact]
    public void Tail_EntryWrittenAgainAfterACut_IsNotPersistedByTheFirstWriting()
    {
        var log = NewLog();
        log.Append(Entry(1, 1));
        Take(log, sequence: 1);
        log.TruncateAfter(LogIndex.Zero);
        log.Append(Entry(2, 1));
        Take(log, sequence: 2);
        log.TruncateAfter(LogIndex.Zero);
        log.Append(Entry(3, 1));
        Take(log, sequence: 3);

        log.Tail.PersistedUpTo(new PersistMark(2));
        log.Tail.Persisted.Should().Be(LogIndex.Zero);
        log.Tail.PersistedUpTo(new PersistMark(3));
        log.Tail.Persisted.Should().Be(new LogIndex(1));
    }

    [Fact]
    public void TermRuns_AreListedUpToAnIndex_AndCanAllBeCut()
    {
        var runs = new TermRuns();
        runs.Add(new LogIndex(1), new Term(1));
        runs.Add(new LogIndex(5), new Term(2));
        runs.UpTo(new LogIndex(4)).Should().Equal((new LogIndex(1), new Term(1)));
        runs.CutFrom(new LogIndex(1));
        runs.UpTo(new LogIndex(9)).Should().BeEmpty();
    }

    // Followers rely on the result of CommitTo: they exceed their limit on uncommitted entries only after a heartbeat
    // that did not move the commit index.
    [Fact]
    public void CommitTo_SaysWhetherTheCommitIndexHasMoved()
    {
        var log = NewLog();
        log.Append(Entry(1, 1));
        (log.CommitTo(new LogIndex(1)), log.CommitTo(new LogIndex(1))).Should().Be((true, false));
    }

    // R12, RAFT-6: a member applies a committed entry only after the entry is on its own disk.
    [Fact]
    public void TakeEntriesToApply_CommittedButNotOnDisk_TakesNothing()
    {
        var log = NewLog();
        log.Append(Entry(1, 1));
        log.CommitTo(new LogIndex(1));
        Take(log, sequence: 1);
        var entries = new List<LogEntry>();

        log.TakeEntriesToApply(entries, bytesMax: 1000);
        entries.Should().BeEmpty();
        log.Tail.PersistedUpTo(new PersistMark(1));
        log.TakeEntriesToApply(entries, bytesMax: 1000);
        entries.Should().ContainSingle();
    }

    [Theory]
    [InlineData(8, 8, 1000, 9)]
    [InlineData(7, 8, 1000, 5)]
    [InlineData(8, 7, 1000, 5)]
    [InlineData(8, 0, 320, 1)]
    [InlineData(8, 0, 319, 5)]
    [InlineData(10, 10, 0, 9)]
    public void Unload_TenEntriesInChunksOfFour_FreesOnlyFullAppliedChunks(
        ulong applied,
        ulong upTo,
        long bytesMax,
        ulong firstLoaded
    )
    {
        var log = TenEntries();
        log.Restore(committed: new LogIndex(10), new LogIndex(applied));
        log.Unload(new LogIndex(upTo), bytesMax);
        log.FirstLoaded.Value.Should().Be(firstLoaded);
    }

    [Theory]
    [InlineData(3, 10)]
    [InlineData(4, 6)]
    [InlineData(9, 2)]
    [InlineData(10, 0)]
    public void Compact_FreesTheChunksThatEndByTheIndex(ulong upTo, int loaded)
    {
        var log = TenEntries();
        log.Restore(committed: new LogIndex(10), applied: new LogIndex(10));
        log.Compact(new LogIndex(upTo));
        (log.LoadedBytes, log.FirstLoaded.Value).Should().Be((loaded * 32, upTo + 1));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(9)]
    public void TruncateAfter_CountsOnlyTheEntriesThatStay(int last)
    {
        var log = TenEntries();
        log.TruncateAfter(new LogIndex((ulong)last));
        (log.LoadedBytes, log.UncommittedBytes).Should().Be((last * 32, last * 32));
        log.LastTerm.Value.Should().Be((ulong)last);
    }

    [Fact]
    public void Bytes_FollowTheEntriesFromUncommittedToApplied_AndEndWithASnapshot()
    {
        var log = TenEntries();
        log.Restore(committed: new LogIndex(3), applied: new LogIndex(1));
        (log.UncommittedBytes, log.BacklogBytes).Should().Be((7 * 32, 2 * 32));
        log.CommitTo(new LogIndex(6));
        log.TakeEntriesToApply([], bytesMax: 3 * 32);
        (log.UncommittedBytes, log.BacklogBytes, log.ApplyingBytes).Should().Be((4 * 32, 5 * 32, 3 * 32));
        log.AppliedTo(new LogIndex(3));
        (log.BacklogBytes, log.ApplyingBytes).Should().Be((3 * 32, 32));

        log.RestartAfter(new LogIndex(20), new Term(11));
        (log.LoadedBytes, log.UncommittedBytes, log.BacklogBytes, log.ApplyingBytes).Should().Be((0, 0, 0, 0));
        (log.FirstLoaded.Value, log.LastTerm.Value, log.Tail.Persisted.Value).Should().Be((21UL, 11UL, 20UL));
    }

    [Fact]
    public void MembershipChanges_AtTheEdgesOfARange_AreFound()
    {
        LogEntry Change(ulong index) => Entry(1, index) with { Kind = LogEntryKind.Membership };
        var log = new RaftLog(
            LogIndex.Zero,
            Term.Zero,
            [],
            [Change(1), Entry(1, 2), Change(3), Entry(1, 4), Change(5)]
        );
        ulong? LastWithin(ulong after, ulong last) => log.LastMembershipWithin(new(after), new(last))?.Value;

        (LastWithin(0, 2), LastWithin(1, 2), LastWithin(0, 3), LastWithin(2, 4)).Should().Be((1UL, null, 3UL, 3UL));
        log.CommittedByMembership().Value.Should().Be(3);
    }

    [Fact]
    public void LastWithTermAtMost_BelowTheStartOfTheLog_IsTheIndexItself()
    {
        var log = new RaftLog(new LogIndex(5), new Term(2), [], [Entry(3, 6)]);
        log.LastWithTermAtMost(new LogIndex(3), new Term(1)).Value.Should().Be(3);
    }

    [Fact]
    public void Chunk_WithAMebibyte_IsFull()
    {
        var chunk = new LogChunk(new LogIndex(1));
        chunk.Add(Entry(1, 1) with { Data = new byte[(1 << 20) - 64] });
        chunk.IsFull.Should().BeFalse();
        chunk.Add(Entry(1, 2));
        chunk.IsFull.Should().BeTrue();
    }

    [Fact]
    public void Tail_AfterASnapshot_IgnoresTheEntriesOfEarlierWrites()
    {
        var log = TenEntries();
        Take(log, sequence: 1);
        Take(log, sequence: 2);
        log.RestartAfter(new LogIndex(4), new Term(11));
        log.Tail.PersistedUpTo(new PersistMark(2));
        (log.Tail.Persisted.Value, log.Tail.HandedOut.Value, log.Tail.PersistedCommit.Value)
            .Should()
            .Be((4UL, 4UL, 4UL));
    }

    /// <summary>
    /// Each entry counts as 32 bytes, and its term equals its index. The log stores the entries in chunks of four.
    /// </summary>
    private static RaftLog TenEntries()
    {
        var entries = Enumerable.Range(1, 10).Select(index => Entry((ulong)index, (ulong)index));
        return new RaftLog(LogIndex.Zero, Term.Zero, [], [.. entries], chunkEntriesMax: 4);
    }

    private static void Take(RaftLog log, ulong sequence)
    {
        log.TakeEntriesToAppend([]);
        log.Tail.Await(new PersistMark(sequence), new HardState(new Term(1), MemberId.None, LogIndex.Zero));
    }

    private static void AppendBatch(Prng prng, RaftLog log, List<LogEntry> model, ulong term)
    {
        for (var i = prng.Below(60); i >= 0; i--)
        {
            var entry = Entry(term, log.LastIndex.Value + 1);
            log.Append(entry);
            model.Add(entry);
        }

        if (prng.Chance(1, 3))
            log.CommitTo(new LogIndex((ulong)prng.Between((long)log.Committed.Value, (long)log.LastIndex.Value)));
    }

    private static void ApplyAll(RaftLog log)
    {
        log.TakeEntriesToAppend([]);
        log.Tail.Await(new PersistMark(1), new HardState(default, default, LogIndex.Zero));
        log.Tail.PersistedUpTo(new PersistMark(1));
        log.TakeEntriesToApply([], long.MaxValue);
        log.AppliedTo(log.Applying);
        log.ApplyingBytes.Should().Be(0);
    }

    private static void AssertEqual(List<LogEntry> model, RaftLog log)
    {
        Assert.Equal((ulong)model.Count, log.LastIndex.Value);
        // Compare only the newest entry and a sample, because comparing all entries each time would be quadratic.
        for (var index = log.LastIndex.Value; index > log.StartIndex.Value; index -= Math.Min(index, 1 + (index / 7)))
        {
            Assert.Equal(model[(int)index - 1], log[new LogIndex(index)]);
            Assert.Equal(model[(int)index - 1].Term, log.TermAt(new LogIndex(index)));
        }

        Assert.Null(log.TermAt(log.LastIndex.Next));
        if (log.StartIndex.Value > 0)
            Assert.Null(log.TermAt(log.StartIndex.Previous));
    }

    private static RaftLog NewLog() => new(LogIndex.Zero, Term.Zero, [], []);

    private static LogEntry Entry(ulong term, ulong index) =>
        new(new Term(term), new LogIndex(index), LogEntryKind.Command, ReadOnlyMemory<byte>.Empty);
}
