using System.Buffers.Binary;
using Google.Protobuf;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Identities;

namespace KvStore.Node;

/// <summary>
/// The file in which a member keeps its <see cref="IdentityRecord"/>: an <see cref="Introduction"/>, then its CRC-32C
/// (4 bytes, little-endian). A new file is written, synced and renamed to replace the old one. One caller at a time.
/// </summary>
public sealed class IdentityFile(IFileSystem files, NodeOptions options)
{
    public const string NameWithoutLog = "fence";

    private const int SumBytes = 4;

    /// <summary>Each member takes about 50 bytes, so a longer file is damaged.</summary>
    private const int FileBytesMax = 64 * 1024;

    public string Path { get; private init; } = options.MemberDirectory + "/identity";

    /// <summary>
    /// The record of a directory without a log, which holds only a fence. It is outside member/, because scripts take
    /// that directory for data, and move a restored one into its place.
    /// </summary>
    public static IdentityFile WithoutLog(IFileSystem files, NodeOptions options) =>
        new(files, options) { Path = $"{options.DataDirectory}/{NameWithoutLog}" };

    /// <summary>Returns null if there is no file.</summary>
    /// <exception cref="StorageException">The file is damaged.</exception>
    public Introduction? Read()
    {
        if (!files.Exists(Path))
            return null;
        using var file = files.Open(Path);
        var buffer = new byte[Math.Min(file.Length, FileBytesMax)];
        var bytes = buffer.AsSpan(0, file.ReadAt(0, buffer));
        if (
            bytes.Length > SumBytes
            && Crc32C.Of(bytes[..^SumBytes]) == BinaryPrimitives.ReadUInt32LittleEndian(bytes[^SumBytes..])
        )
            return WithFenceKind(Introduction.Parser.ParseFrom(bytes[..^SumBytes]));
        throw new StorageException(
            StorageFailure.Corrupt,
            $"{Path}: the file is damaged: its checksum does not match; {Remedies.Rejoin}"
        );
    }

    /// <summary>Reads the fences of 0.2.1812, whose kind shows only in the fields that are set.</summary>
    private static Introduction WithFenceKind(Introduction stored)
    {
        if (stored.Fence is not { Kind: FenceKind.Unspecified } fence)
            return stored;
        fence.Kind = fence switch
        {
            { IsRemoved: true } => FenceKind.Removed,
            { Name: not "" } => FenceKind.OtherOwner,
            { Objectors.Count: > 0 } => FenceKind.DataIsGone,
            { LogEnd: 0 } when stored.IsFounded => FenceKind.BegunAgain,
            _ => FenceKind.WrongLog,
        };
        return stored;
    }

    public static byte[] Encode(Introduction known)
    {
        var bytes = new byte[known.CalculateSize() + SumBytes];
        known.WriteTo(bytes.AsSpan(..^SumBytes));
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(^SumBytes..), Crc32C.Of(bytes.AsSpan(..^SumBytes)));
        return bytes;
    }

    /// <summary>Replaces the file durably. After a failure, either the old or the new file exists.</summary>
    public void Write(Introduction known)
    {
        using (var file = files.Create(Path + ".new"))
        {
            file.WriteAt(0, Encode(known));
            file.Sync();
        }

        files.Rename(Path + ".new", Path);
        SyncName();
    }

    public void Delete()
    {
        files.Delete(Path);
        SyncName();
    }

    internal void SyncName() => files.SyncDirectory(Path[..Path.LastIndexOf('/')]);
}
