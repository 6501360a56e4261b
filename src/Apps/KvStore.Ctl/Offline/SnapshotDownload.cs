using System.Security.Cryptography;
using KvStore.Client;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>
/// Writes a member's snapshot to a file. It writes to FILE.part first, verifies the hash at the end of the snapshot,
/// syncs the file and renames it. So FILE is always a complete snapshot. The directory is synced last, so that a saved
/// snapshot survives a loss of power.
/// </summary>
internal sealed class SnapshotDownload
{
    /// <summary>The end of the name of an incomplete file.</summary>
    public const string Unfinished = ".part";

    private ulong _arrived;
    private ulong _remaining;

    private SnapshotDownload() { }

    /// <summary>Saves a snapshot and returns its storage version, which is empty from older servers.</summary>
    public static async Task<string> SaveAsync(
        KvClient client,
        string target,
        ProgressLine progress,
        CancellationToken stopping
    )
    {
        var part = target + Unfinished;
        var download = new SnapshotDownload();
        try
        {
            var version = await progress.WhileAsync(download.WriteAsync(client, part, stopping), download.Shown);
            File.Move(part, target, overwrite: true);
            FileNames.Sync(target);
            return version;
        }
        catch (ArgumentOutOfRangeException tooLarge)
        {
            // .NET throws this for EFBIG: the file reached the limit of `ulimit -f` or of the file system.
            File.Delete(part);
            throw new IOException($"write {part}: file too large", tooLarge);
        }
        catch
        {
            File.Delete(part);
            throw;
        }
    }

    private async Task<string> WriteAsync(KvClient client, string part, CancellationToken stopping)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        // The file contains all keys. Create it private, because a later chmod would not stop a reader who has opened
        // it.
        var created = new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
            created.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        if (File.Exists(part))
            File.Delete(part);
        await using var file = new FileStream(part, created);
        var version = "";
        ReadOnlyMemory<byte> before = default;
        await foreach (var piece in client.Maintenance.SnapshotAsync(stopping))
        {
            hash.AppendData(before.Span);
            before = piece.Blob.Memory;
            version = piece.Version.Length > 0 ? piece.Version : version;
            await file.WriteAsync(before, stopping);
            Volatile.Write(ref _arrived, (ulong)file.Position);
            Volatile.Write(ref _remaining, piece.RemainingBytes);
        }

        if (!hash.GetHashAndReset().AsSpan().SequenceEqual(before.Span))
            throw new IOException(
                "the snapshot was damaged in transfer (SHA-256 does not match); run the command again"
            );
        file.Flush(flushToDisk: true);
        return version;
    }

    private string Shown()
    {
        var arrived = Volatile.Read(ref _arrived);
        return arrived == 0
            ? "waiting for the member, which reads all its data once before it sends any"
            : $"{GoNumbers.Size(arrived)} of {GoNumbers.Size(arrived + Volatile.Read(ref _remaining))}";
    }
}
