using System.Globalization;
using KvStore.Primitives;

namespace KvStore.Wal;

/// <summary>
/// A segment's file name: <c>sequence-firstindex.wal</c> in hexadecimal. The first index was the log's next index when
/// the segment was created; raft may later overwrite entries below it.
/// </summary>
internal readonly record struct SegmentName(ulong Sequence, LogIndex FirstIndex)
{
    public const string Suffix = ".wal";
    private const int Digits = 16;

    /// <summary>
    /// The suffix of a segment whose head is not on disk yet. Such a file is never read; the next start removes it.
    /// </summary>
    public const string UnfinishedSuffix = ".new";

    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{Sequence:x16}-{FirstIndex.Value:x16}{Suffix}");

    public static bool TryParse(string name, out SegmentName segment)
    {
        segment = default;
        if (
            name.Length != Digits + 1 + Digits + Suffix.Length
            || name[Digits] != '-'
            || !name.EndsWith(Suffix, StringComparison.Ordinal)
        )
            return false;
        if (
            !TryParseNumber(name.AsSpan(0, Digits), out var sequence)
            || !TryParseNumber(name.AsSpan(Digits + 1, Digits), out var first)
        )
            return false;
        segment = new SegmentName(sequence, new LogIndex(first));
        return true;
    }

    private static bool TryParseNumber(ReadOnlySpan<char> text, out ulong number) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out number);
}

/// <summary>A segment and its size on disk.</summary>
internal readonly record struct SegmentExtent(SegmentName Name, long Bytes);
