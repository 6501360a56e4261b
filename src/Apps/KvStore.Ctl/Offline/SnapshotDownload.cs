using System.Security.Cryptography;
using KvStore.Client;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>
/// Writes a member's snapshot to a file. It writes to FILE.part first, and verifies the hash at the end of the
/// snapshot. So FILE is always a complete snapshot. A pipe or a device gets the bytes as they arrive.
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
        var download = new SnapshotDownload();
        Task<string> Write(Stream file) => download.WriteAsync(client, file, stopping);
        var writing = OutputFiles.IsStream(target)
            ? NamedStream.WriteAsync(target, Write, stopping)
            : WholeFile.WriteAsync(target, target + Unfinished, Write);
        return await progress.WhileAsync(writing, download.Shown);
    }

    private async Task<string> WriteAsync(KvClient client, Stream file, CancellationToken stopping)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var version = "";
        ReadOnlyMemory<byte> before = default;
        await foreach (var piece in client.Maintenance.SnapshotAsync(stopping))
        {
            hash.AppendData(before.Span);
            before = piece.Blob.Memory;
            version = piece.Version.Length > 0 ? piece.Version : version;
            await file.WriteAsync(before, stopping);
            Volatile.Write(ref _arrived, _arrived + (ulong)before.Length);
            Volatile.Write(ref _remaining, piece.RemainingBytes);
        }

        if (!hash.GetHashAndReset().AsSpan().SequenceEqual(before.Span))
            throw new IOException(
                "the snapshot was damaged in transfer (SHA-256 does not match); run the command again"
            );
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
