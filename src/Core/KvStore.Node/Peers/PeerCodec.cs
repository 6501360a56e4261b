using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Node;

/// <summary>
/// Encodes and decodes the frames between members. All data from a peer is checked here. Decoding does not throw: the
/// result is a valid message, or the reason why the frame is invalid.
/// </summary>
/// <remarks>
/// A frame: kind (1) · cluster (8) · from (8) · to (8) · body · CRC-32C of all before it (4). Numbers little-endian; in
/// the body varints as in protobuf. The checksum finds errors that TCP's checksum misses. Protection against forged
/// frames is the task of the transport (mutual TLS). The entries of a decoded message are parts of the frame and keep
/// it in memory.
/// </remarks>
internal sealed class PeerCodec(ClusterId cluster, MemberId self)
{
    private const int HeadBytes = 1 + 8 + 8 + 8;
    private const int SumBytes = 4;

    /// <summary>
    /// The maximum size of a frame with one entry, without the entry's data. Real frames need much less.
    /// </summary>
    public const int AroundOneEntryBytesMax = 256;

    /// <summary>Term, index, kind and length of the smallest entry, one byte each.</summary>
    private const int EntryBytesMin = 4;

    // The flags of a raft message.
    private const int RejectFlag = 1;
    private const int ForceFlag = 2;
    private const int FullFlag = 4;
    private const int InTermFlag = 8;
    private const int HealthShift = 4;

    private readonly ClusterId _cluster = cluster;
    private readonly MemberId _self = self;

    public ReadOnlyMemory<byte> Encode(in RaftMessage message)
    {
        Check.That(message.From == _self, "a member sends messages only in its own name");
        var writer = Begin(PeerFrameKind.Raft, message.To, SizeHint(message));
        writer.WriteByte((byte)message.Kind);
        writer.WriteByte(FlagsOf(message));
        writer.WriteVarint(message.Term.Value);
        writer.WriteVarint(message.Index.Value);
        writer.WriteVarint(message.LogTerm.Value);
        writer.WriteVarint(message.Commit.Value);
        writer.WriteVarint(message.CommitTerm.Value);
        writer.WriteVarint(message.HintIndex.Value);
        writer.WriteVarint(message.Token.Epoch);
        writer.WriteVarint(message.Token.Sequence);
        writer.WriteVarint(message.Target.Value);
        writer.WriteVarint((ulong)message.Entries.Length);
        foreach (ref readonly var entry in message.Entries.Span)
        {
            writer.WriteVarint(entry.Term.Value);
            writer.WriteVarint(entry.Index.Value);
            writer.WriteByte((byte)entry.Kind);
            writer.WriteVarint((ulong)entry.Data.Length);
            writer.Write(entry.Data.Span);
        }

        return End(writer);
    }

    public ReadOnlyMemory<byte> Encode(MemberId to, SnapshotPart part)
    {
        var chunk = part as SnapshotPart.Chunk;
        var writer = Begin(PeerFrameKind.Snapshot, to, chunk is null ? 256 : chunk.Records.Length + 64);
        SnapshotPartCodec.Write(writer, part);
        return End(writer);
    }

    public ReadOnlyMemory<byte> Encode(CatchUp report)
    {
        var writer = Begin(PeerFrameKind.CatchUp, report.Member, 128);
        report.Write(writer);
        return End(writer);
    }

    public ReadOnlyMemory<byte> EncodeRemoved(MemberId to) => End(Begin(PeerFrameKind.Removed, to, 32));

    /// <summary>Returns null if the frame is valid, and otherwise why it is not.</summary>
    public string? TryDecode(MemberId sender, ReadOnlyMemory<byte> frame, out PeerFrame decoded)
    {
        decoded = default;
        if (frame.Length < HeadBytes + SumBytes)
            return "the frame is too short";
        var summed = frame[..^SumBytes];
        if (Crc32C.Of(summed.Span) != BinaryPrimitives.ReadUInt32LittleEndian(frame.Span[^SumBytes..]))
            return "the checksum does not match";
        var reader = new FrameReader(summed);
        var kind = (PeerFrameKind)reader.ReadByte();
        // R9: ignore frames from another cluster, or for an earlier member with this address.
        if (reader.ReadFixed64() != _cluster.Value)
            return "the frame is from another cluster";
        if (reader.ReadFixed64() != sender.Value || sender.IsNone || sender == _self)
            return "the frame has the wrong sender";
        if (reader.ReadFixed64() != _self.Value)
            return "the frame is for another member";
        var reason = DecodeBody(kind, sender, ref reader, out decoded);
        return reason ?? (reader.IsBroken || !reader.IsAtEnd ? "the body does not match its kind" : null);
    }

    private string? DecodeBody(PeerFrameKind kind, MemberId sender, ref FrameReader reader, out PeerFrame decoded)
    {
        decoded = new PeerFrame { Kind = kind, From = sender };
        switch (kind)
        {
            case PeerFrameKind.Raft:
                if (!TryReadMessage(sender, ref reader, out var message))
                    return "the raft message is invalid";
                decoded = decoded with { Message = message };
                return null;
            case PeerFrameKind.Snapshot:
                var part = SnapshotPartCodec.TryRead(ref reader);
                if (part is null)
                    return "the snapshot part is invalid";
                decoded = decoded with { Part = part };
                return null;
            case PeerFrameKind.Removed:
                return null;
            case PeerFrameKind.CatchUp:
                decoded = decoded with { Report = CatchUp.TryRead(_self, ref reader) };
                return decoded.Report is null ? "the report is invalid" : null;
            default:
                return "the frame has an unknown kind";
        }
    }

    private bool TryReadMessage(MemberId sender, ref FrameReader reader, out RaftMessage message)
    {
        var kind = (RaftMessageKind)reader.ReadByte();
        var flags = reader.ReadByte();
        message = new RaftMessage
        {
            Kind = kind,
            From = sender,
            To = _self,
            Reject = (flags & RejectFlag) != 0,
            Force = (flags & ForceFlag) != 0,
            IsFull = (flags & FullFlag) != 0,
            Health = (MemberHealth)(flags >> HealthShift),
            Term = new Term(reader.ReadNumber()),
            Index = new LogIndex(reader.ReadNumber()),
            LogTerm = new Term(reader.ReadNumber()),
            Commit = new LogIndex(reader.ReadNumber()),
            CommitTerm = new Term(reader.ReadNumber()),
            HintIndex = new LogIndex(reader.ReadNumber()),
            Token = new ReadToken(reader.ReadNumber(), reader.ReadNumber()),
            Target = new MemberId(reader.ReadNumber()),
            Entries = ReadEntries(ref reader),
        };
        return !reader.IsBroken
            && kind is > RaftMessageKind.None and <= RaftMessageKind.Commit
            && message.Health <= MemberHealth.Sick
            && flags == FlagsOf(message)
            && message.Index.Value < ulong.MaxValue - (ulong)message.Entries.Length
            && EntriesFit(message);
    }

    private static byte FlagsOf(in RaftMessage message) =>
        (byte)(
            (message.Reject ? RejectFlag : 0)
            | (message.Force ? ForceFlag : 0)
            | (message.IsFull ? FullFlag : 0)
            | (message.Kind == RaftMessageKind.Propose && message.LogTerm != Term.Zero ? InTermFlag : 0)
            | ((int)message.Health << HealthShift)
        );

    private static LogEntry[] ReadEntries(ref FrameReader reader)
    {
        var count = reader.ReadCount(EntryBytesMin);
        if (count == 0)
            return [];
        var entries = new LogEntry[count];
        for (var i = 0; i < count; i++)
        {
            entries[i] = new LogEntry(
                new Term(reader.ReadNumber()),
                new LogIndex(reader.ReadNumber()),
                (LogEntryKind)reader.ReadByte(),
                reader.ReadBytes()
            );
        }

        return entries;
    }

    /// <summary>
    /// True if the entries suit the message. In an append they must follow its index without a gap, and their terms
    /// must not exceed its term. Entries of a proposal have no index or term yet.
    /// </summary>
    private static bool EntriesFit(in RaftMessage message)
    {
        if (message.Kind is not (RaftMessageKind.Append or RaftMessageKind.Propose))
            return message.Entries.IsEmpty;
        var isAppend = message.Kind == RaftMessageKind.Append;
        var index = message.Index;
        var term = message.LogTerm;
        foreach (ref readonly var entry in message.Entries.Span)
        {
            if (entry.Kind > LogEntryKind.Membership)
                return false;
            if (!isAppend)
                continue;
            index = index.Next;
            if (entry.Index != index || entry.Term < term || entry.Term > message.Term || entry.Term == Term.Zero)
                return false;
            term = entry.Term;
        }

        return true;
    }

    private static int SizeHint(in RaftMessage message)
    {
        var size = HeadBytes + SumBytes + 96;
        foreach (ref readonly var entry in message.Entries.Span)
            size += entry.Data.Length + (2 * Wire.VarintBytesMax) + 6;
        return size;
    }

    private ByteWriter Begin(PeerFrameKind kind, MemberId to, int size)
    {
        // Each frame needs a new writer, because the network keeps the frame's memory.
        var writer = kind == PeerFrameKind.Snapshot ? LentBytes.WriterFor(size) : new ByteWriter(size);
        writer.WriteByte((byte)kind);
        BinaryPrimitives.WriteUInt64LittleEndian(writer.Take(8), _cluster.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(writer.Take(8), _self.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(writer.Take(8), to.Value);
        return writer;
    }

    private static ReadOnlyMemory<byte> End(ByteWriter writer)
    {
        var sum = Crc32C.Of(writer.WrittenSpan);
        BinaryPrimitives.WriteUInt32LittleEndian(writer.Take(SumBytes), sum);
        return writer.WrittenMemory;
    }
}

internal readonly record struct PeerFrame
{
    public required PeerFrameKind Kind { get; init; }

    public required MemberId From { get; init; }

    /// <summary>Set if the kind is Raft.</summary>
    public RaftMessage Message { get; init; }

    /// <summary>Set if the kind is Snapshot.</summary>
    public SnapshotPart? Part { get; init; }

    /// <summary>Set if the kind is CatchUp.</summary>
    public CatchUp? Report { get; init; }
}

/// <summary>The content of a frame between members. The numbers are on the wire.</summary>
internal enum PeerFrameKind : byte
{
    None = 0,

    Raft = 1,

    /// <summary>A part of a snapshot, or an answer to one.</summary>
    Snapshot = 2,

    /// <summary>
    /// "You were removed from the cluster": the answer to a removed member that does not know this yet (C1).
    /// </summary>
    Removed = 3,

    /// <summary>The leader tells a member how far it has caught up.</summary>
    CatchUp = 4,
}
