using static KvStore.Wal.Tests.LogFixture;

namespace KvStore.Wal.Tests;

/// <summary>
/// D2, D10: if synced data is damaged, the log fails with the file's name and the offset. It never returns the damaged
/// data, and never silently discards it.
/// </summary>
public sealed class DamageTests
{
    /// <summary>D2: a record has a wrong checksum, and a later record proves that it had been synced.</summary>
    [Fact]
    public void BadRecord_FollowedByLaterSyncedRecord_RefusedWithFileAndOffset()
    {
        var fixture = new LogFixture();
        var log = fixture.Open();
        var path = fixture.Segments()[0];
        log.Append(null, Entries(1, 1));
        log.Sync();
        var offset = (LastWritten(fixture.Disk.ReadAll(path)) + 7) / 8 * 8;
        log.Append(null, Entries(2, 1));
        log.Sync();
        log.Append(null, Entries(3, 1));
        log.Sync();
        fixture.Disk.FlipBit(path, offset + 20, 3);
        var refusal = fixture.OpenRefused();
        refusal.Should().Contain(path);
        refusal.Should().Contain($"offset {offset}:");
    }

    /// <summary>
    /// D2: a zeroed record looks like a torn write, but a later record proves that it had been synced.
    /// </summary>
    [Fact]
    public void ZeroedRecord_FollowedByLaterSyncedRecord_Refused()
    {
        var fixture = new LogFixture();
        var log = fixture.Open();
        var path = fixture.Segments()[0];
        for (ulong i = 1; i <= 3; i++)
        {
            log.Append(null, Entries(i, 1, bytes: 600));
            log.Sync();
        }

        var content = fixture.Disk.ReadAll(path);
        content.AsSpan(800, 600).Clear();
        fixture.Disk.Kill();
        fixture.Disk.WriteAll(path, content);
        fixture.OpenRefused().Should().Contain("synced records are missing");
    }

    /// <summary>
    /// D2: only the last segment can have a torn tail, so damage in an earlier segment is never repaired.
    /// </summary>
    [Fact]
    public void EndOfEarlierSegment_Damaged_Refused()
    {
        var fixture = new LogFixture();
        var log = fixture.Open();
        log.Append(null, Entries(1, 150));
        log.Sync();
        var first = fixture.Segments()[0];
        fixture.Disk.FlipBit(first, fixture.Disk.ReadAll(first).Length - 20, 0);
        fixture.OpenRefused().Should().Contain(first);
    }

    /// <summary>
    /// D10: after a clean stop, flipping any bit must make the log refuse to open, unless the bit is in padding.
    /// </summary>
    [Fact]
    public void AnyBit_FlippedAfterCleanStop_RefusedOrHarmless()
    {
        var fixture = new LogFixture();
        var log = fixture.Open();
        log.Append(State(1, commit: 2), Entries(1, 3, bytes: 100));
        log.Sync();
        log.Append(State(2, commit: 4), Entries(4, 2, term: 2, bytes: 13));
        log.Sync();
        log.Dispose();
        var path = fixture.Segments()[0];
        var content = fixture.Disk.ReadAll(path);
        var expected = fixture.Recover().ToString();
        var harmless = 0;
        var end = EndBeforeCloseRecord(content);
        for (var bit = 0; bit < end * 8; bit++)
        {
            var damaged = content.ToArray();
            damaged[bit / 8] ^= (byte)(1 << (bit % 8));
            fixture.Disk.WriteAll(path, damaged);
            if (IsRefused(fixture))
                continue;
            LogModel.Of(fixture.Recovered).ToString().Should().Be(expected);
            harmless++;
        }

        // Only flips in padding are harmless, and each record has at most 7 bytes of padding.
        harmless.Should().BeInRange(0, 11 * 7 * 8);
    }

    /// <summary>
    /// D10: damage is hardest to tell from a torn write in the last batch before a crash, because no later record
    /// proves that it was synced. Here that batch also has an entry of zeros, which looks like unwritten space.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AnyBit_FlippedAfterCrash_RefusedOrHarmless(bool endsWithAVote)
    {
        var fixture = new LogFixture();
        var log = fixture.Open();
        log.Append(State(1), Entries(1, 2));
        log.Sync();
        var zeros = new Primitives.LogEntry(new(1), new(4), Primitives.LogEntryKind.Command, new byte[1100]);
        log.Append(null, [Entry(3), zeros]);
        if (endsWithAVote)
            log.Append(State(2, vote: 3, commit: 3), []);
        log.Sync();
        fixture.Disk.Kill();
        var path = fixture.Segments()[0];
        var content = fixture.Disk.ReadAll(path);
        var expected = fixture.Recover().ToString();
        var last = LastWritten(content) - 1;

        for (var bit = 0; bit < (last + 1200) * 8; bit += content[bit / 8] == 0 ? 29 : 1)
        {
            var damaged = content.ToArray();
            damaged[bit / 8] ^= (byte)(1 << (bit % 8));
            // Skip a flip that zeroes the last written byte: the result is identical to a torn write (D1).
            if (damaged[last] == 0)
                continue;
            fixture.Disk.WriteAll(path, damaged);
            if (!IsRefused(fixture))
                LogModel.Of(fixture.Recovered).ToString().Should().Be(expected, $"bit {bit} was not found");
        }
    }

    /// <summary>The commit index in the hard state reveals that the log has lost entries.</summary>
    [Fact]
    public void CommittedEntry_Missing_Refused()
    {
        var fixture = new LogFixture();
        var log = fixture.Open();
        log.Append(State(1, commit: 3), Entries(1, 3));
        log.Sync();
        log.Append(null, Entries(2, 1, term: 2));
        log.Sync();
        fixture.OpenRefused().Should().Contain("its entries up to 3 were committed");
    }

    /// <summary>
    /// The last record has a wrong checksum that a single flipped bit cannot explain, and no later record proves that
    /// it was synced. It must still count as damage, because a torn write would have left zeros.
    /// </summary>
    [Fact]
    public void LastRecord_CompleteButWithSeveralWrongBits_IsRefused()
    {
        var fixture = new LogFixture();
        var log = fixture.Open();
        log.Append(null, LogFixture.Entries(1, 1, bytes: 100));
        log.Sync();
        var path = fixture.Segments()[0];
        var last = fixture.Disk.ReadAll(path).AsSpan().LastIndexOfAnyExcept((byte)0);
        fixture.Disk.FlipBit(path, last - 1, 7);
        fixture.Disk.FlipBit(path, last - 9, 7);
        fixture.OpenRefused().Should().Contain("a complete record has a wrong checksum");
    }

    /// <summary>A segment file that was copied in from a different log must be reported as damage.</summary>
    [Fact]
    public void ForeignSegment_InPlaceOfOurs_Refused()
    {
        var ours = new LogFixture();
        var theirs = new LogFixture();
        foreach (var (fixture, bytes) in new[] { (ours, 50), (theirs, 51) })
        {
            var log = fixture.Open();
            log.Append(null, Entries(1, 150, bytes: bytes));
            log.Sync();
            fixture.Disk.Kill();
        }

        var other = theirs.Segments()[1];
        ours.Disk.Delete(ours.Segments()[1]);
        ours.Disk.WriteAll(other, theirs.Disk.ReadAll(other));
        ours.OpenRefused().Should().Contain("damaged");
    }

    private static bool IsRefused(LogFixture fixture)
    {
        fixture.Disk.Kill();
        try
        {
            fixture.Open();
            return false;
        }
        catch (Platform.StorageException refusal)
        {
            refusal.Failure.Should().Be(Platform.StorageFailure.Corrupt);
            refusal.Message.Should().Contain("offset");
            return true;
        }
        finally
        {
            fixture.Disk.Kill();
        }
    }

    private static int EndBeforeCloseRecord(byte[] content) => LastWritten(content) / 8 * 8 - 40;

    private static int LastWritten(byte[] content) => content.AsSpan().LastIndexOfAnyExcept((byte)0) + 1;
}
