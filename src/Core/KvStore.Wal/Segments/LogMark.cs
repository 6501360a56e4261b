using System.Buffers.Binary;
using KvStore.Primitives;

namespace KvStore.Wal;

/// <summary>
/// The record that says: the store has everything up to this entry on disk, so a start reads only later ones. After its
/// type and the flag "empties the log", it has little-endian numbers:
/// <code>
///  2  u64  index
/// 10  u64  term
/// 18       for each term of the entries up to the index that are kept for other members: u64 first index, u64 term
/// </code>
/// The first pair is the entry before the first one that is kept. The marks of releases up to 0.2.1037 have none.
/// </summary>
internal sealed record LogMark(LogIndex Index, Term Term, IReadOnlyList<(LogIndex First, Term Term)> Kept)
{
    public static readonly LogMark None = new(LogIndex.Zero, Term.Zero, []);

    private const int PrefixBytes = 18;
    private const int RunBytes = 16;

    public int PayloadBytes => PrefixBytes + (Kept.Count * RunBytes);

    /// <summary>Null unless the payload is a valid snapshot mark.</summary>
    public static LogMark? Read(ReadOnlySpan<byte> payload)
    {
        if (
            (RecordType)payload[0] != RecordType.Mark
            || payload.Length < PrefixBytes
            || (payload.Length - PrefixBytes) % RunBytes != 0
        )
            return null;
        var (index, term) = ReadPair(payload[2..]);
        var kept = new (LogIndex First, Term Term)[(payload.Length - PrefixBytes) / RunBytes];
        for (var i = 0; i < kept.Length; i++)
        {
            kept[i] = ReadPair(payload[(PrefixBytes + (i * RunBytes))..]);
            if (i > 0 && kept[i].First <= kept[i - 1].First)
                return null;
        }

        return kept is [.., var last] && (last.First > index || last.Term != term)
            ? null
            : new LogMark(index, term, kept);
    }

    /// <summary>Writes the payload, except for the record type and the "empties the log" flag.</summary>
    public void Write(Span<byte> payload)
    {
        WritePair(payload[2..], (Index, Term));
        for (var i = 0; i < Kept.Count; i++)
            WritePair(payload[(PrefixBytes + (i * RunBytes))..], Kept[i]);
    }

    private static (LogIndex, Term) ReadPair(ReadOnlySpan<byte> bytes) =>
        (
            new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(bytes)),
            new Term(BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..]))
        );

    private static void WritePair(Span<byte> bytes, (LogIndex Index, Term Term) pair)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, pair.Index.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[8..], pair.Term.Value);
    }
}
