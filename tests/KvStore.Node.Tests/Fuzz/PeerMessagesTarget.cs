using System.Buffers.Binary;
using KvStore.Primitives;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.Testing;

namespace KvStore.Node.Tests;

/// <summary>
/// Fuzzes the peer codec. The input is a frame without its IDs and checksum. A decoded frame must survive a round trip
/// unchanged.
/// </summary>
public sealed class PeerMessagesTarget : FuzzTarget
{
    private const int HeadBytes = 25;

    private static readonly MemberId _from = new(1);
    private static readonly MemberId _to = new(2);
    private static readonly PeerCodec _sender = new(new ClusterId(7), _from);
    private static readonly PeerCodec _receiver = new(new ClusterId(7), _to);

    public override IEnumerable<byte[]> StartingInputs()
    {
        var records = new ByteWriter();
        SnapshotContents.Append(records, "key"u8, new byte[200]);
        using var compression = new ChunkCompression();
        compression.TryCompress(records.WrittenSpan, out var compressed);
        var founder = MembershipCodec.EncodeFounder(
            new Member
            {
                Id = _to,
                Name = "m2",
                PeerUrls = ["http://m2:2380"],
            }
        );
        LogEntry[] entries =
        [
            new(new Term(2), new LogIndex(1), LogEntryKind.Membership, founder),
            new(new Term(2), new LogIndex(2), LogEntryKind.Command, new byte[3]),
        ];
        var members = new Membership
        {
            Voters = [_from],
            OutgoingVoters = [_to],
            Learners = [new MemberId(3)],
            AutoLeave = true,
        };
        ReadOnlyMemory<byte>[] frames =
        [
            _sender.Encode(
                new RaftMessage
                {
                    Kind = RaftMessageKind.Append,
                    From = _from,
                    To = _to,
                    Term = new Term(2),
                    Entries = entries,
                }
            ),
            _sender.Encode(
                new RaftMessage
                {
                    Kind = RaftMessageKind.TimeoutNow,
                    From = _from,
                    To = _to,
                    Term = new Term(2),
                }
            ),
            _sender.Encode(
                _to,
                new SnapshotPart.Manifest(5, new SnapshotMetadata(new LogIndex(9), new Term(2), members), new Term(3))
            ),
            _sender.Encode(
                _to,
                new SnapshotPart.Chunk(5, 0, IsLast: true, 0, compressed.ToArray())
                {
                    PlainBytes = records.WrittenCount,
                }
            ),
            _sender.Encode(_to, new SnapshotPart.Refused(5, CatchUpProblem.Damaged)),
            _sender.Encode(new CatchUp(_to, CatchUpStage.Log) { BytesDone = 1, TimeLeft = TimeSpan.FromSeconds(3) }),
        ];
        return frames.Select(static byte[] (frame) => [frame.Span[0], .. frame.Span[HeadBytes..^sizeof(uint)]]);
    }

    protected override bool Read(byte[] input)
    {
        if (input is not [var kind, .. var body])
            return false;
        byte[] frame = [kind, .. _sender.EncodeRemoved(_to).Span[1..HeadBytes], .. body, 0, 0, 0, 0];
        BinaryPrimitives.WriteUInt32LittleEndian(frame.AsSpan(^sizeof(uint)), Crc32C.Of(frame.AsSpan(..^sizeof(uint))));
        if (_receiver.TryDecode(_from, frame, out var read) is not null)
            return false;

        var written = Encode(read);
        Assert.Null(_receiver.TryDecode(_from, written, out var again));
        Assert.Equal(WithoutBytes(read), WithoutBytes(again));
        Assert.Equal(written.ToArray(), Encode(again).ToArray());
        foreach (var entry in read.Message.Entries.Span)
        {
            if (MembershipCodec.OrNothing(entry).Kind == LogEntryKind.Membership)
                MembershipCodec.ToRaft(entry.Data.Span);
        }

        return read.Part is not SnapshotPart.Chunk chunk || HasWholeRecords(chunk);
    }

    private static ReadOnlyMemory<byte> Encode(PeerFrame frame) =>
        frame.Kind switch
        {
            PeerFrameKind.Raft => _sender.Encode(frame.Message),
            PeerFrameKind.Snapshot => _sender.Encode(_to, frame.Part!),
            PeerFrameKind.CatchUp => _sender.Encode(frame.Report!),
            _ => _sender.EncodeRemoved(_to),
        };

    private static PeerFrame WithoutBytes(PeerFrame frame) =>
        frame with
        {
            Message = frame.Message with { Entries = default },
            Part = frame.Part is SnapshotPart.Chunk chunk ? chunk with { Records = default } : frame.Part,
        };

    private static bool HasWholeRecords(SnapshotPart.Chunk chunk)
    {
        using var compression = new ChunkCompression();
        if (!compression.TryRead(chunk, out var records))
            return false;
        for (
            var before = records.Length;
            SnapshotContents.TryTake(ref records, out var key, out var value);
            before = records.Length
        )
            Assert.InRange(before - records.Length - key.Length - value.Length, 2, 2 * Wire.VarintBytesMax);
        return records.IsEmpty;
    }
}
