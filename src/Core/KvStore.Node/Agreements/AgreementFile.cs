using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Linq;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Stores the <see cref="PeerAgreements"/>. A failure stops nothing: without the file, no voter counts as compared.
/// </summary>
/// <remarks>
/// Each voter has a record of its ID (8 bytes), the verdict's index (8), and the verdict (1): 0 if it agrees, 1 if it
/// differs, and 2 if it also outvotes this member. The CRC-32C of the records follows (4). Numbers are little-endian.
/// </remarks>
public sealed class AgreementFile(IFileSystem files, NodeOptions options)
{
    private const int RecordBytes = 17;
    private const int SumBytes = 4;
    private const byte AgreesCode = 0;
    private const byte DiffersCode = 1;
    private const byte OutvotesCode = 2;

    /// <summary>A cluster has a few voters, so a longer file is damaged.</summary>
    private const int FileBytesMax = 64 << 10;

    public string Path { get; } = options.StoreDirectory + "/agreements";

    /// <summary>Empty if the file is missing, unreadable or damaged.</summary>
    internal ImmutableDictionary<MemberId, DigestVerdict> Read()
    {
        try
        {
            if (!files.Exists(Path))
                return [];
            using var file = files.OpenForReading(Path);
            var bytes = new byte[Math.Min(file.Length, FileBytesMax)];
            return Decode(bytes.AsSpan(0, file.ReadAt(0, bytes)));
        }
        catch (StorageException)
        {
            return [];
        }
    }

    /// <summary>
    /// Removes the old file first, because an agreement that no longer holds must not stay, even if the disk is full.
    /// But a file that says that this member is outvoted stays until the new one is whole.
    /// </summary>
    internal bool TryWrite(ImmutableDictionary<MemberId, DigestVerdict> verdicts)
    {
        var isStaged = Read().Values.Any(static stored => stored.Outvotes);
        var written = isStaged ? Path + ".new" : Path;
        try
        {
            using (var file = files.Create(written))
            {
                file.WriteAt(0, Encode(verdicts));
                file.Sync();
            }

            if (isStaged)
                files.Rename(written, Path);
            files.SyncDirectory(options.StoreDirectory);
            return true;
        }
        catch (StorageException)
        {
            return false;
        }
    }

    private static byte[] Encode(ImmutableDictionary<MemberId, DigestVerdict> verdicts)
    {
        var bytes = new byte[(verdicts.Count * RecordBytes) + SumBytes];
        var rest = bytes.AsSpan();
        foreach (var (voter, verdict) in verdicts)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(rest, voter.Value);
            BinaryPrimitives.WriteUInt64LittleEndian(rest[8..], verdict.Index.Value);
            rest[16] = verdict switch
            {
                { Outvotes: true } => OutvotesCode,
                { Differs: true } => DiffersCode,
                _ => AgreesCode,
            };
            rest = rest[RecordBytes..];
        }

        BinaryPrimitives.WriteUInt32LittleEndian(rest, Crc32C.Of(bytes.AsSpan(..^SumBytes)));
        return bytes;
    }

    private static ImmutableDictionary<MemberId, DigestVerdict> Decode(ReadOnlySpan<byte> bytes)
    {
        ImmutableDictionary<MemberId, DigestVerdict> verdicts = [];
        if (bytes.Length % RecordBytes != SumBytes)
            return verdicts;
        var records = bytes[..^SumBytes];
        if (Crc32C.Of(records) != BinaryPrimitives.ReadUInt32LittleEndian(bytes[^SumBytes..]))
            return verdicts;
        for (; !records.IsEmpty; records = records[RecordBytes..])
        {
            var voter = new MemberId(BinaryPrimitives.ReadUInt64LittleEndian(records));
            var index = new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(records[8..]));
            var code = records[16];
            var verdict = new DigestVerdict(index, Differs: code != AgreesCode) { Outvotes = code == OutvotesCode };
            verdicts = verdicts.SetItem(voter, verdict);
        }

        return verdicts;
    }
}
