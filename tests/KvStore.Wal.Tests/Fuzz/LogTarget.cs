using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Testing;
using static KvStore.Wal.Tests.LogFixture;

namespace KvStore.Wal.Tests;

/// <summary>
/// Fuzzes the write-ahead log. The fuzz input is split into parts, each with a flag byte and a record's payload. A
/// segment header record starts a new segment. A log that opens must accept one more entry, and have all its entries
/// when it is reopened.
/// </summary>
public sealed class LogTarget : FuzzTarget
{
    private const byte AfterSync = 1;
    private const byte WithoutFrame = 2;

    public override IEnumerable<byte[]> StartingInputs()
    {
        foreach (var steps in new[] { 1, 2, 3 })
        {
            var fixture = new LogFixture();
            using var log = fixture.Open();
            log.Append(State(1, commit: 2), Entries(1, 3));
            log.Append(State(2, commit: 3), Entries(3, 2, term: 2, bytes: steps == 1 ? 10 : 2000));
            if (steps > 1)
                log.MarkFlushed(new LogIndex(3), new LogIndex(1));
            if (steps > 2)
                log.MarkSnapshot(new LogIndex(9), new Term(2));
            log.Sync();
            // Shorten the large entries, whose data was needed only to fill a segment.
            yield return Parts.Join([
                .. fixture
                    .Segments()
                    .SelectMany(path => RecordsOf(fixture, path))
                    .Select(static part => part.Take(100).ToArray()),
                [WithoutFrame, 30, 0, 0, 0, 7],
            ]);
        }
    }

    [Fact]
    public void Entry_WithALowerTermThanTheMark_IsRefused() =>
        Run(
                Parts.Join(
                    Head(1, first: 1),
                    Part([(byte)RecordType.Mark, 1], 4, 9),
                    Part([(byte)RecordType.Entry, 1], 8, 5)
                )
            )
            .Should()
            .BeFalse();

    [Theory]
    [InlineData(0xA1, true)]
    [InlineData(0xA2, false)]
    public void OldSegment_IsRead_OnlyIfItIsOfThisMember(ulong member, bool isRead) =>
        Run(
                Parts.Join(
                    Part([(byte)RecordType.Head, RecordBuffer.FormatVersion], 1, 1, Identity.Cluster.Value, member),
                    Part([(byte)RecordType.Entry, 1], 1, 1),
                    Part([(byte)RecordType.Seal]),
                    Head(2, first: 2),
                    Part([(byte)RecordType.HardState], 1, 0, 1),
                    Part([(byte)RecordType.Mark, 0], 1, 1, 0, 0, 1, 1)
                )
            )
            .Should()
            .Be(isRead);

    [Fact]
    public void Entry_AtTheMark_IsRefused() =>
        Run(
                Parts.Join(
                    Head(1, first: 1),
                    Part([(byte)RecordType.Mark, 1], 4, 1),
                    Part([(byte)RecordType.Entry, 1], 1, 4)
                )
            )
            .Should()
            .BeFalse();

    [Fact]
    public void Mark_WithTwoTermsForOneEntry_IsInvalid() =>
        LogMark.Read(Part([(byte)RecordType.Mark, 0], 4, 2, 3, 1, 3, 2).AsSpan(1)).Should().BeNull();

    /// <summary>Opening the log does not read a segment that is kept only for lagging members.</summary>
    [Fact]
    public void Entry_ThatIsTooShort_InAnOldSegment_IsRefused() =>
        Run(
                Parts.Join(
                    Head(1, first: 1),
                    Part([(byte)RecordType.Entry]),
                    Head(2, first: 2),
                    Part([(byte)RecordType.HardState], 1, 0, 1),
                    Part([(byte)RecordType.Mark, 0], 1, 1, 0, 0, 1, 1)
                )
            )
            .Should()
            .BeFalse();

    protected override bool Read(byte[] input)
    {
        var fixture = new LogFixture();
        fixture.Options = fixture.Options with { LoadedBytesMax = 1000 };
        Write(fixture, Parts.Split(input));
        WriteAheadLog log;
        List<string> entries;
        try
        {
            log = fixture.Open();
            entries = ReadAll(log);
        }
        catch (StorageException refused) when (refused.Failure == StorageFailure.Corrupt)
        {
            return false;
        }

        // Raft relies on terms that never decrease, and on a commit index within the log.
        var found = fixture.Recovered;
        Term[] terms =
        [
            .. found.EarlierTerms.Select(static run => run.Term),
            found.Start.Term,
            .. found.Entries.Select(static entry => entry.Term),
            found.HardState.Term,
        ];
        Assert.Equal(terms.Order(), terms);
        Assert.InRange(found.HardState.Commit.Value, found.Start.Index.Value, log.LastIndex.Value);

        // An index and a term identify one entry, so the new entry needs a term that the input does not use.
        var state = found.HardState with { Term = new Term(0x7E57_7E57_7E57_7E57) };
        if (
            found.HardState.Term > state.Term
            || log.LastIndex.Value >= long.MaxValue
            || input.AsSpan().IndexOf(BitConverter.GetBytes(state.Term.Value)) >= 0
        )
            return false;
        var next = Entry(log.LastIndex.Next.Value, state.Term.Value);
        log.Append(state, [next]);
        log.Sync();
        fixture.Disk.Kill();
        Assert.Equal([.. entries, Describe(next)], ReadAll(fixture.Open()));
        Assert.Equal(state, fixture.Recovered.HardState);
        return true;
    }

    private static byte[] Head(ulong sequence, ulong first) =>
        Part(
            [(byte)RecordType.Head, RecordBuffer.FormatVersion],
            sequence,
            first,
            Identity.Cluster.Value,
            Identity.Member.Value
        );

    private static byte[] Part(byte[] start, params ulong[] numbers) =>
        [AfterSync, .. start, .. numbers.SelectMany(BitConverter.GetBytes)];

    private static List<string> ReadAll(WriteAheadLog log)
    {
        var entries = new List<LogEntry>();
        while (log.FirstIndex + (ulong)entries.Count is var next && next <= log.LastIndex)
            log.ReadSome(next, log.LastIndex, bytesMax: 300, entries);
        return entries.ConvertAll(Describe);
    }

    private static string Describe(LogEntry entry) =>
        $"{entry.Index} {entry.Term} {Convert.ToHexString(entry.Data.Span)}";

    private static void Write(LogFixture fixture, List<byte[]> parts)
    {
        fixture.Disk.CreateDirectory(LogFixture.Directory);
        var name = new SegmentName(1, new LogIndex(1));
        var segment = new List<byte>();
        var previous = 0u;
        // A segment is allocated in full, and a shorter one counts as cut.
        byte[] Unused() => new byte[Math.Max(600, fixture.Options.SegmentBytes - segment.Count)];
        void Close() => fixture.Disk.WriteAll($"{LogFixture.Directory}/{name}", [.. segment, .. Unused()]);
        foreach (var part in parts)
        {
            if (part is not [var how, .. var payload])
                continue;
            if (payload is [(byte)RecordType.Head, ..] && payload.Length == RecordBuffer.HeadPayloadBytes)
            {
                if (segment.Count > 0)
                    Close();
                name = new SegmentName(
                    BinaryPrimitives.ReadUInt64LittleEndian(payload.AsSpan(2)),
                    new(BinaryPrimitives.ReadUInt64LittleEndian(payload.AsSpan(10)))
                );
                segment = [];
            }

            var frame = new byte[RecordFrame.SizeOf(payload.Length)];
            payload.CopyTo(frame, RecordFrame.HeaderBytes);
            var checksum = RecordFrame.Finish(
                frame,
                payload.Length,
                name.Sequence,
                segment.Count,
                previous,
                how == AfterSync ? segment.Count : 0
            );
            previous = how == WithoutFrame ? previous : checksum;
            segment.AddRange(how == WithoutFrame ? payload : frame);
        }

        Close();
    }

    private static List<byte[]> RecordsOf(LogFixture fixture, string path)
    {
        using var file = fixture.Disk.Open(path);
        var records = new List<byte[]>();
        var reader = new SegmentReader(file, (ulong)Array.IndexOf(fixture.Segments(), path) + 1);
        while (reader.MoveNext())
            records.Add([AfterSync, .. reader.Payload]);
        return records;
    }
}
