using System.Buffers.Binary;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>What a frame says about itself, in clear text. docs/internals/ARCHIVE-FORMAT.md has the layout.</summary>
internal sealed record FrameHeader
{
    public required FrameKind Kind { get; init; }

    public required ulong History { get; init; }

    /// <summary>Of a segment or a part. For a base: the first segment that a restore reads after it.</summary>
    public long Number { get; init; }

    /// <summary>The number of the first segment after the last gap.</summary>
    public long Span { get; init; }

    /// <summary>A segment has every change after this entry, up to <see cref="End"/>.</summary>
    public LogIndex After { get; init; }

    public ChangePoint End { get; init; }

    public DateTime Time { get; init; } = DateTime.UnixEpoch;

    /// <summary>The hash of the segment before <see cref="Number"/>. Zero if that could not be read.</summary>
    public FrameHash Previous { get; init; }

    /// <summary>Zero if the frame is not encrypted.</summary>
    public ulong KeyId { get; init; }

    public bool BeginsSpan => Number == Span;

    public ArchivePosition Position => new(End.Index, End.Revision, Time);
}

internal enum FrameKind : byte
{
    History = 1,
    Segment = 2,
    Part = 3,
    Base = 4,
}

/// <summary>The last entry that changed something, and the revision after it.</summary>
/// <param name="Index">Its place in the log.</param>
/// <param name="Fingerprint">
/// Tells it from an entry at the same place in a copy of the cluster. Zero: not known, and the entry may be any.
/// </param>
/// <param name="Revision">The revision after it.</param>
internal readonly record struct ChangePoint(LogIndex Index, ulong Fingerprint, Revision Revision)
{
    /// <summary>The half of the mark that is made from this entry.</summary>
    public uint EntryFingerprint => (uint)Fingerprint;

    /// <summary>
    /// The <see cref="EntryFingerprint"/> of the first change in this entry's term. Zero if the member did not see
    /// that.
    /// </summary>
    public uint TermFingerprint => (uint)(Fingerprint >> 32);
}

/// <summary>A SHA-256 hash.</summary>
internal readonly record struct FrameHash(UInt128 High, UInt128 Low)
{
    public const int Bytes = 32;

    public static FrameHash Read(ReadOnlySpan<byte> bytes) =>
        new(BinaryPrimitives.ReadUInt128BigEndian(bytes), BinaryPrimitives.ReadUInt128BigEndian(bytes[16..]));

    public void Write(Span<byte> bytes)
    {
        BinaryPrimitives.WriteUInt128BigEndian(bytes, High);
        BinaryPrimitives.WriteUInt128BigEndian(bytes[16..], Low);
    }
}
