using KvStore.Platform;
using KvStore.Simulation;
using static KvStore.Wal.Tests.LogFixture;

namespace KvStore.Wal.Tests;

/// <summary>
/// WAL-6, WAL-7: a log whose newest segment is cut or missing is refused. What a crash or a full disk leaves is not,
/// also if it was left by a release without the marker.
/// </summary>
public sealed class LostEndTests
{
    private const int Count = 40;
    private const int EntryBytes = 100;
    private const int SealBytes = 24;

    private readonly LogFixture _fixture = new();
    private readonly SimulatedDisk _disk;
    private readonly string[] _segments;
    private readonly byte[] _newest;

    /// <summary>The end of the records in the newest segment.</summary>
    private readonly int _end;

    public LostEndTests()
    {
        _disk = _fixture.Disk;
        var log = _fixture.Open();
        log.Append(null, Entries(1, Count, bytes: EntryBytes));
        log.Sync();
        _disk.Kill();
        _segments = _fixture.Segments();
        _segments.Should().HaveCount(2);
        _newest = _disk.ReadAll(_segments[1]);
        _end = (_newest.AsSpan().LastIndexOfAnyExcept((byte)0) + 8) / 8 * 8;
    }

    [Fact]
    public void NewestSegment_CutAtAnyByteOfItsRecords_IsRefusedByName()
    {
        for (var length = 0; length <= _end; length++)
        {
            _disk.WriteAll(_segments[1], _newest.AsSpan(0, length));
            _fixture.OpenRefused().Should().Contain(_segments[1]);
            _disk.ReadAll(_segments[1]).Should().HaveCount(length);
        }
    }

    [Fact]
    public void NewestSegment_CutInItsUnusedSpace_LosesNothing()
    {
        _disk.WriteAll(_segments[1], _newest.AsSpan(0, _end + 16));
        _fixture.Recover().Entries.Should().HaveCount(Count);
        _disk.ReadAll(_segments[1]).Should().Equal(_newest);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Segment_Missing_IsRefusedByName(int which)
    {
        _disk.Delete(_segments[which]);
        _fixture.OpenRefused().Should().Contain(_segments[which]);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void LostEnd_AcceptedOnce_IsReportedAndThenForgotten(bool isMissing)
    {
        if (isMissing)
            _disk.Delete(_segments[1]);
        else
            _disk.WriteAll(_segments[1], _newest.AsSpan(0, _end - 50));
        _fixture.Options = _fixture.Options with { AcceptsLostEnd = true };
        var remaining = _fixture.Recover().Entries.Count;
        remaining.Should().BeInRange(1, Count - 1);
        _fixture.Recovered.LostEnd.Should().Contain(_segments[1]);

        _fixture.Options = _fixture.Options with { AcceptsLostEnd = false };
        _fixture.Recover().Entries.Should().HaveCount(remaining);
    }

    [Fact]
    public void EarlierRelease_CrashedBeforeTheNextSegment_IsAccepted()
    {
        RemoveMarker();
        _disk.Delete(_segments[1]);
        _fixture.Recover().Entries.Should().NotBeEmpty();
        _fixture.Segments().Should().Equal(_segments);
    }

    [Fact]
    public void EarlierRelease_CutATornTailOffAndFoundNoSpace_IsAccepted()
    {
        RemoveMarker();
        _disk.WriteAll(_segments[1], _newest.AsSpan(0, _end));
        _fixture.Recover().Entries.Should().HaveCount(Count);
    }

    /// <summary>The truncation after the seal reached the disk, but a part of the last write did not.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(SealBytes)]
    public void EarlierRelease_LostPowerWhileSealing_IsAccepted(int writtenBytesAtEnd)
    {
        RemoveMarker();
        _disk.Delete(_segments[1]);
        var content = _disk.ReadAll(_segments[0]);
        content.AsSpan(1024..^writtenBytesAtEnd).Clear();
        _disk.WriteAll(_segments[0], content);
        _fixture.Recover().Entries.Should().NotBeEmpty();
    }

    [Fact]
    public void EarlierRelease_NewestSegmentCutInARecord_IsRefused()
    {
        RemoveMarker();
        _disk.WriteAll(_segments[1], _newest.AsSpan(0, _end - 48));
        _fixture.OpenRefused().Should().Contain(_segments[1]);
    }

    [Fact]
    public void EarlierRelease_LogOpenedOnce_IsProtected()
    {
        RemoveMarker();
        _fixture.Recover();
        _disk.Delete(_segments[1]);
        _fixture.OpenRefused().Should().Contain(_segments[1]);
    }

    [Fact]
    public void Marker_FindsNoSpace_TheLogOpens()
    {
        RemoveMarker();
        _disk.Faults = static (call, _) => call == DiskCall.Create ? DiskFault.FailNoSpace : DiskFault.None;
        _fixture.Recover().Entries.Should().HaveCount(Count);
    }

    [Fact]
    public void Marker_OfADeletedLog_DoesNotRefuseTheNextLog()
    {
        Array.ForEach(_segments, _disk.Delete);
        _fixture.Recover();
        _fixture.Recover().Entries.Should().BeEmpty();
    }

    [Fact]
    public void Read_OfALogThatNeedsRepairs_ChangesNothing()
    {
        RemoveMarker();
        _newest.AsSpan(_end - 50).Clear();
        _disk.WriteAll(_segments[1], _newest);
        _disk.WriteAll(_segments[1] + ".new", "half"u8);
        _disk.Faults = static (call, _) => call is DiskCall.Open or DiskCall.Read ? DiskFault.None : DiskFault.FailIo;

        Read(_fixture.Options).RepairedBytes.Should().BePositive();
    }

    /// <summary>A reader sees zeros where a writer is about to write, and later what was written after them.</summary>
    [Fact]
    public void Read_WhileTheLogGrows_FindsNoDamage()
    {
        var log = _fixture.Open();
        log.Append(null, Entries(Count + 1, 1));
        log.Sync();
        log.Append(null, Entries(Count + 2, 1));
        log.Sync();
        var written = _disk.ReadAll(_segments[1]).AsSpan(_end, 16).ToArray();
        using var writer = _disk.Open(_segments[1]);
        writer.WriteAt(_end, new byte[written.Length]);
        var growing = _fixture.Options with { MayGrow = true };
        Invoking(() => Read(growing)).Should().Throw<StorageException>().WithMessage("*synced records are missing*");

        // The first read takes the segment's head, and the second one all of the segment.
        var reads = 0;
        _disk.Faults = (call, path) =>
        {
            if (call == DiskCall.Read && path == _segments[1] && ++reads == 3)
                writer.WriteAt(_end, written);
            return DiskFault.None;
        };
        Read(growing).Entries.Should().HaveCount(Count);
    }

    private WalRecovery Read(WalOptions options)
    {
        using var log = WriteAheadLog.Read(
            _disk,
            LogFixture.Directory,
            options,
            NoTrace.Instance,
            held: null,
            out var recovered
        );
        return recovered;
    }

    private void RemoveMarker()
    {
        var marker = _disk
            .List(LogFixture.Directory)
            .Single(static name => name.StartsWith("0-newest-", StringComparison.Ordinal));
        _disk.Delete($"{LogFixture.Directory}/{marker}");
    }
}
