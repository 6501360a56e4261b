using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Wal.Tests;

/// <summary>
/// Tests the edge cases of the small types that read and write log segments, such as the parser of their file names.
/// </summary>
public sealed class SegmentPartsTests
{
    [Theory]
    [InlineData("000000000000000a-00000000000000ff.wal", true)]
    [InlineData("000000000000000a_00000000000000ff.wal", false)]
    [InlineData("000000000000000a-00000000000000ff.tmp", false)]
    [InlineData("000000000000000a-00000000000000ff0.wal", false)]
    [InlineData("000000000000000g-00000000000000ff.wal", false)]
    [InlineData("000000000000000a-00000000000000fg.wal", false)]
    [InlineData("LOCK", false)]
    public void SegmentName_IsParsedOnlyInItsExactForm(string text, bool isValid)
    {
        SegmentName.TryParse(text, out var name).Should().Be(isValid);
        name.Should().Be(isValid ? new SegmentName(10, new LogIndex(255)) : default);
    }

    [Theory]
    [InlineData(0, 64, 100, false)]
    [InlineData(1, 64, 100, true)]
    [InlineData(1, 56, 100, false)]
    [InlineData(100, 64, 100, true)]
    [InlineData(101, 64, 100, false)]
    [InlineData(1 << 30, 64, long.MaxValue, true)]
    [InlineData((1 << 30) + 1, 64, long.MaxValue, false)]
    public void Frame_WrittenAfterASyncUpTo64_IsPlausibleIfItFits(
        int length,
        long offset,
        long bytesLeft,
        bool expected
    )
    {
        var frame = RecordFrame.Read([.. BitConverter.GetBytes(length), .. new byte[8], 64 / 8, 0, 0, 0]);
        frame.IsPlausible(offset, bytesLeft).Should().Be(expected);
    }

    [Fact]
    public void Buffer_ThatIsReused_PadsWithZeros()
    {
        var buffer = new RecordBuffer();
        buffer.AddEntry(LogFixture.Entry(1, bytes: 100), durableBefore: 0);
        buffer.Written();
        buffer.AddSeal(durableBefore: 0);
        buffer.Bytes[RecordFrame.HeaderBytes..].ToArray().Should().Equal(5, 0, 0, 0, 0, 0, 0, 0);
    }

    [Fact]
    public void Window_OfAFileThatShrinks_ReportsWhereTheFileEnds()
    {
        var disk = new LogFixture().Disk;
        disk.WriteAll("/data/file", [.. Enumerable.Range(0, 100).Select(i => (byte)i)]);
        using var file = disk.Open("/data/file");
        var window = new FileWindow(file, bytes: 10);
        window.At(20, 30).ToArray().Should().Equal(Enumerable.Range(20, 30).Select(i => (byte)i));
        var calls = disk.Calls;
        (window.At(20, 1)[0], window.At(49, 1)[0], disk.Calls).Should().Be((20, 49, calls));

        file.Truncate(65);
        Invoking(() => window.At(60, 10).Length).Should().ThrowExactly<StorageException>().WithMessage("*at offset 65");
    }

    [Fact]
    public void Locations_AreKeptForEachRunOfEntries_AndOnlyTheLatest()
    {
        const long Run = 256 << 10;
        List<SegmentExtent> segments = [new(new(1, new(1)), 0), new(new(2, new(5)), 0)];
        var locations = new EntryLocations();
        (ulong, long) Before(ulong index)
        {
            var location = locations.Before(new LogIndex(index), segments);
            return (location.Sequence, location.Offset);
        }

        locations.OnWritten(new(1), sequence: 1, 100);
        locations.OnWritten(new(2), sequence: 1, Run + 99);
        locations.OnWritten(new(3), sequence: 1, Run + 100);
        locations.OnWritten(new(4), sequence: 1, Run + 200);
        (Before(2), Before(3), Before(4), Before(5)).Should().Be(((1, 100), (1, Run + 100), (1, Run + 100), (2, 0)));
        locations.OnWritten(new(5), sequence: 2, 144);
        Before(5).Should().Be((2, 144));
        locations.OnWritten(new(5), sequence: 2, 200);
        Before(5).Should().Be((2, 200));

        for (var i = 0; i < 1020; i++)
            locations.Add(new EntryLocation(new LogIndex(9), 2, 300));
        Before(2).Should().Be((1, 100));
        locations.Add(new EntryLocation(new LogIndex(9), 2, 300));
        Before(2).Should().Be((1, 0));
    }

    [Fact]
    public void TermRuns_HaveOneRunForEachTerm_AndForgetOnlyBelowAnIndex()
    {
        var runs = new TermRuns();
        runs.Add(new(1), new(9));
        runs.StartAfter(new(3), new(1));
        runs.Add(new(4), new(1));
        runs.Add(new(5), new(2));
        runs.ForgetBelow(new(2));
        runs.UpTo(new(5)).Should().Equal((new LogIndex(3), new Term(1)), (new LogIndex(5), new Term(2)));
        runs.ForgetBelow(new(5));
        (runs.Start.Value, runs.At(new(4)).Value, runs.At(new(5)).Value).Should().Be((5UL, 0UL, 2UL));
        runs.CutFrom(new(5));
        runs.UpTo(new(9)).Should().BeEmpty();
    }
}
