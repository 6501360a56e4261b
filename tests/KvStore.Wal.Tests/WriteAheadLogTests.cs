using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Testing;
using static KvStore.Wal.Tests.LogFixture;

namespace KvStore.Wal.Tests;

public sealed class WriteAheadLogTests
{
    private readonly LogFixture _fixture = new();

    [Fact]
    public void Open_EmptyDirectory_NewLogOfThisMember()
    {
        using var log = _fixture.Open();
        _fixture.Recovered.WasEmpty.Should().BeTrue();
        _fixture.Recovered.Identity.Should().Be(Identity);
        log.FirstIndex.Should().Be(new LogIndex(1));
        log.LastIndex.Should().Be(LogIndex.Zero);
        log.BytesOnDisk.Should().Be(4096);
    }

    [Fact]
    public void Open_RefusedForItsOptions_GivesTheLockBack()
    {
        _fixture.Open().Dispose();
        var held = WriteAheadLog.Hold(_fixture.Disk, LogFixture.Directory);
        var options = _fixture.Options with { SegmentBytes = 1 };
        Invoking(() => WriteAheadLog.Read(_fixture.Disk, LogFixture.Directory, options, NoTrace.Instance, held, out _))
            .Should()
            .Throw<Exception>();
        using var again = WriteAheadLog.Hold(_fixture.Disk, LogFixture.Directory);
    }

    [Fact]
    public void Open_AfterSync_EverythingIsBack()
    {
        var entries = Entries(1, 30, term: 2);
        var log = _fixture.Open();
        log.Append(State(2, vote: 7, commit: 3), entries);
        log.Sync();
        var recovered = _fixture.Recover();
        recovered.HardState.Should().Be(State(2, vote: 7, commit: 3));
        AssertSame(entries, recovered.Entries);
        _fixture.Recovered.WasEmpty.Should().BeFalse();
        _fixture.Recovered.RepairedBytes.Should().Be(0);
        _fixture.Recovered.Identity.Should().Be(Identity);
    }

    [Fact]
    public void Append_AtOrBelowLastIndex_OverwritesTheTail()
    {
        var log = _fixture.Open();
        log.Append(null, Entries(1, 5));
        log.Append(null, Entries(3, 1, term: 2));
        log.LastIndex.Should().Be(new LogIndex(3));
        log.Sync();
        AssertSame([.. Entries(1, 2), Entry(3, term: 2)], _fixture.Recover().Entries);
    }

    [Fact]
    public void Append_TailAcrossSegments_OverwrittenByALaterSegment()
    {
        var log = _fixture.Open();
        log.Append(null, Entries(1, 100));
        log.Append(null, Entries(20, 3, term: 2));
        log.Sync();
        _fixture.Segments().Length.Should().BeGreaterThan(1);
        AssertSame([.. Entries(1, 19), .. Entries(20, 3, term: 2)], _fixture.Recover().Entries);
    }

    [Fact]
    public void Append_Gap_BreaksAnInvariant()
    {
        using var log = _fixture.Open();
        Invoking(() => log.Append(null, Entries(2, 1))).Should().ThrowExactly<InvariantBrokenException>();
        Invoking(() => log.Append(null, [Entry(1), Entry(3)])).Should().ThrowExactly<InvariantBrokenException>();
    }

    [Fact]
    public void Append_CommitAboveTheLog_BreaksAnInvariant()
    {
        using var log = _fixture.Open();
        Invoking(() => log.Append(State(1, commit: 1), [])).Should().ThrowExactly<InvariantBrokenException>();
    }

    [Fact]
    public void Append_EveryKindAndEmptyData_Kept()
    {
        var log = _fixture.Open();
        LogEntry[] entries =
        [
            new(new Term(1), new LogIndex(1), LogEntryKind.Empty, default),
            new(new Term(1), new LogIndex(2), LogEntryKind.Membership, new byte[] { 9 }),
            new(new Term(1), new LogIndex(3), (LogEntryKind)200, new byte[] { 1, 2 }),
        ];
        log.Append(null, entries);
        log.Sync();
        AssertSame(entries, _fixture.Recover().Entries);
    }

    [Fact]
    public void Append_EntryLargerThanASegment_GetsASegmentOfItsOwn()
    {
        var log = _fixture.Open();
        LogEntry[] entries = [Entry(1), Entry(2, bytes: 20_000), Entry(3)];
        log.Append(null, entries);
        log.Sync();
        AssertSame(entries, _fixture.Recover().Entries);
        _fixture.Segments().Should().HaveCount(3);
    }

    /// <summary>
    /// Each batch costs one write and one sync. The first batch also writes zeros into the space ahead.
    /// </summary>
    [Fact]
    public void Sync_ManyAppends_OneSyncOfTheDisk()
    {
        _fixture.Options = _fixture.Options with { SegmentBytes = 1 << 20, BufferBytesMax = 1 << 20 };
        using var log = _fixture.Open();
        foreach (var expectedCalls in new[] { 3, 2, 2 })
        {
            var syncs = _fixture.Disk.Syncs;
            var calls = _fixture.Disk.Calls;
            for (var i = 0; i < 50; i++)
                log.Append(State(1, log.LastIndex.Value), Entries(log.LastIndex.Next.Value, 1));
            log.Sync();
            log.Sync();
            (_fixture.Disk.Syncs - syncs).Should().Be(1);
            (_fixture.Disk.Calls - calls).Should().Be(expectedCalls);
        }
    }

    [Fact]
    public void MarkSnapshot_EntryInTheLog_TailStays()
    {
        var log = _fixture.Open();
        log.Append(State(1, commit: 6), Entries(1, 10));
        log.MarkSnapshot(new LogIndex(6), new Term(1));
        log.FirstIndex.Should().Be(new LogIndex(7));
        log.LastIndex.Should().Be(new LogIndex(10));
        log.Sync();
        var recovered = _fixture.Recover();
        recovered.MarkIndex.Should().Be(new LogIndex(6));
        AssertSame(Entries(7, 4), recovered.Entries);
    }

    [Theory]
    [InlineData(6UL, 2UL)]
    [InlineData(60UL, 1UL)]
    public void MarkSnapshot_EntryNotInTheLog_LogIsEmptyAfterIt(ulong index, ulong term)
    {
        var log = _fixture.Open();
        log.Append(null, Entries(1, 10));
        log.MarkSnapshot(new LogIndex(index), new Term(term));
        log.LastIndex.Should().Be(new LogIndex(index));
        log.Append(State(term, commit: index + 1), Entries(index + 1, 1, term));
        log.Sync();
        var recovered = _fixture.Recover();
        recovered.HardState.Should().Be(State(term, commit: index + 1));
        AssertSame(Entries(index + 1, 1, term), recovered.Entries);
    }

    [Fact]
    public void RemovePrefix_WholeSegments_GoneAndTheRestIsComplete()
    {
        var log = _fixture.Open();
        log.Append(State(3, vote: 5, commit: 150), Entries(1, 200, term: 3));
        log.Sync();
        var before = _fixture.Segments().Length;
        log.MarkSnapshot(new LogIndex(150), new Term(3));
        log.RemovePrefix(new LogIndex(120));
        _fixture.Segments().Length.Should().BeLessThan(before);
        log.BytesOnDisk.Should().Be(_fixture.Segments().Sum(s => (long)_fixture.Disk.ReadAll(s).Length));
        var recovered = _fixture.Recover();
        recovered.HardState.Should().Be(State(3, vote: 5, commit: 150));
        recovered.MarkIndex.Should().Be(new LogIndex(150));
        AssertSame(Entries(151, 50, term: 3), recovered.Entries);
    }

    [Fact]
    public void RemovePrefix_AboveTheMark_BreaksAnInvariant()
    {
        using var log = _fixture.Open();
        log.Append(null, Entries(1, 10));
        Invoking(() => log.RemovePrefix(new LogIndex(1))).Should().ThrowExactly<InvariantBrokenException>();
    }

    [Fact]
    public void Open_SegmentMissingInTheMiddle_Refused()
    {
        var log = _fixture.Open();
        log.Append(null, Entries(1, 300));
        log.Sync();
        var segments = _fixture.Segments();
        segments.Length.Should().BeGreaterThan(3);
        _fixture.Disk.Kill();
        _fixture.Disk.Delete(segments[1]);
        _fixture.OpenRefused().Should().Contain("missing");
        // A refused open changes no files, so that the damage can be examined.
        _fixture.Segments().Should().HaveCount(segments.Length - 1);
    }

    [Fact]
    public void Open_OtherIdentity_Refused()
    {
        _fixture.Open().Dispose();
        _fixture.Options = _fixture.Options with { Identity = new WalIdentity(Identity.Cluster, new MemberId(0xB2)) };
        _fixture.OpenRefused().Should().Contain("member a1");
    }

    [Fact]
    public void Open_WithoutIdentity_TakesTheRecordedOne()
    {
        _fixture.Open().Dispose();
        _fixture.Options = _fixture.Options with { Identity = null };
        _fixture.Open().Dispose();
        _fixture.Recovered.Identity.Should().Be(Identity);
    }

    // C8: opening an emptied directory must not silently create a new log. The caller must ask for a new log
    // explicitly.
    [Fact]
    public void Open_WithoutIdentityNorLog_NotFound()
    {
        _fixture.Options = _fixture.Options with { Identity = null };
        Invoking(() => _fixture.Open())
            .Should()
            .ThrowExactly<StorageException>()
            .Which.Failure.Should()
            .Be(StorageFailure.NotFound);
        WriteAheadLog.Exists(_fixture.Disk, LogFixture.Directory).Should().BeFalse();
    }

    // D12: a second process cannot use the same log.
    [Fact]
    public void Open_WhileOpen_Locked()
    {
        using var log = _fixture.Open();
        Invoking(() => _fixture.Open())
            .Should()
            .ThrowExactly<StorageException>()
            .Which.Failure.Should()
            .Be(StorageFailure.Locked);
    }

    /// <summary>
    /// Pins the log's format on disk. If the reader and the writer changed together, all other tests would pass, but
    /// the logs of earlier releases would be refused.
    /// </summary>
    [Fact]
    public void Checksum_CoversThePlaceTheFieldsAndThePayload()
    {
        byte[] frame = [.. new byte[RecordFrame.HeaderBytes], 5, 6, 7];
        byte[] covered =
        [
            .. BitConverter.GetBytes(2UL),
            .. BitConverter.GetBytes(64L),
            3,
            0,
            0,
            0,
            9,
            0,
            0,
            0,
            4,
            0,
            0,
            0,
            5,
            6,
            7,
        ];
        RecordFrame.Finish(frame, payloadLength: 3, sequence: 2, offset: 64, previous: 9, durableBefore: 32);
        frame.Should().Equal([3, 0, 0, 0, .. BitConverter.GetBytes(Crc32C.Of(covered)), .. covered[20..]]);
    }

    [Fact]
    public void Sync_ReportsTheBytesOfItsBatch()
    {
        var trace = new LastEvent();
        using var log = WriteAheadLog.Open(_fixture.Disk, LogFixture.Directory, _fixture.Options, trace, out _);
        log.Append(null, Entries(1, 2, bytes: 14));
        log.Sync();
        (trace.Event.Kind, trace.Event.B).Should().Be((TraceKind.WalSynced, 2UL * 48));
    }

    [Fact]
    public void Append_OfMoreThanTheBuffer_WritesBeforeTheSync()
    {
        var fixture = new LogFixture(segmentBytes: 1 << 20);
        using var log = fixture.Open();
        log.Append(null, Entries(1, 100, bytes: 1000));
        fixture
            .Disk.ReadAll(fixture.Segments()[0])
            .AsSpan()
            .LastIndexOfAnyExcept((byte)0)
            .Should()
            .BeGreaterThan(100_000 - fixture.Options.BufferBytesMax);
    }

    [Fact]
    public void Marks_WithoutEntriesBetweenThem_StayWithinTheirSegments()
    {
        using var log = _fixture.Open();
        for (var index = 1UL; index <= 200; index++)
            log.MarkSnapshot(new LogIndex(index), new Term(1));
        log.Sync();
        _fixture.Segments().Max(path => _fixture.Disk.ReadAll(path).Length).Should().Be(4096);
    }

    [Fact]
    public void Open_AfterATornWrite_CountsItsBytes_AndReservesTheSegmentAgain()
    {
        _fixture.Open();
        var path = _fixture.Segments()[0];
        var bytes = _fixture.Disk.ReadAll(path);
        var end = (int)(
            RecordFrame.SizeOf(RecordBuffer.HeadPayloadBytes)
            + RecordBuffer.HardStateSize
            + RecordFrame.SizeOf(LogMark.None.PayloadBytes)
        );
        new byte[] { 100, 0, 0, 0, 7 }.CopyTo(bytes, end);
        _fixture.Disk.WriteAll(path, bytes);
        _fixture.Recover();
        (_fixture.Recovered.RepairedBytes, _fixture.Disk.ReadAll(path).Length).Should().Be((5, 4096));
    }

    [Fact]
    public void Mark_ThatEmptiesALongLog_IsItsStart_AlsoBelowEntriesThatWereUnloaded()
    {
        _fixture.Options = _fixture.Options with { LoadedBytesMax = 300 };
        var log = _fixture.Open();
        log.Append(State(1, commit: 20), Entries(1, 20));
        log.MarkSnapshot(new LogIndex(5), new Term(9));
        log.Append(State(9, commit: 5), []);
        log.Sync();
        _fixture.Recover();
        _fixture.Recovered.Start.Should().Be(new WalSnapshot(new LogIndex(5), new Term(9)));
    }

    [Fact]
    public void Open_WithOneEntryAboveTheLimit_LeavesItOnDisk()
    {
        _fixture.Options = _fixture.Options with { LoadedBytesMax = 300 };
        var log = _fixture.Open();
        log.Append(State(1, commit: 1), Entries(1, 1, bytes: 1000));
        log.Sync();
        _fixture.Recover();
        (_fixture.Recovered.Start.Index, _fixture.Recovered.Entries.Count).Should().Be((new LogIndex(1), 0));
    }

    [Fact]
    public void Append_SteadyState_AllocatesNothing()
    {
        var disk = new NullFileSystem();
        using var log = WriteAheadLog.Open(
            disk,
            "/wal",
            new WalOptions { Identity = Identity },
            NoTrace.Instance,
            out _
        );
        var batch = new LogEntry[64];
        ulong next = 1;

        var allocated = Allocations.Of(() =>
        {
            for (var round = 0; round < 100; round++)
            {
                for (var i = 0; i < batch.Length; i++)
                    batch[i] = new LogEntry(new Term(1), new LogIndex(next++), LogEntryKind.Command, _payload);
                log.Append(new HardState(new Term(1), new MemberId(1), new LogIndex(next - 1)), batch);
                log.Sync();
            }
        });

        allocated.Should().Be(0);
    }

    private static readonly byte[] _payload = new byte[256];

    internal static void AssertSame(IReadOnlyList<LogEntry> expected, IReadOnlyList<LogEntry> actual)
    {
        actual.Select(e => (e.Index, e.Term, e.Kind)).Should().Equal(expected.Select(e => (e.Index, e.Term, e.Kind)));
        for (var i = 0; i < expected.Count; i++)
            actual[i].Data.ToArray().Should().Equal(expected[i].Data.ToArray());
    }

    private sealed class LastEvent : ITraceSink
    {
        public TraceEvent Event { get; private set; }

        public void Emit(in TraceEvent traceEvent) => Event = traceEvent;
    }
}
