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
            : WholeFile.WriteAsync(target, target + Unfinished, Write, stopping);
        return await progress.WhileAsync(writing, download.Shown);
    }

    private async Task<string> WriteAsync(KvClient client, Stream file, CancellationToken stopping)
    {
        await using var database = new HashingWriter(file, stopping);
        var version = "";
        // The last piece is the hash of all others, so a piece is hashed only when the next one has arrived.
        ReadOnlyMemory<byte> last = default;
        await foreach (var piece in client.Maintenance.SnapshotAsync(stopping))
        {
            await database.WriteAsync(last);
            last = piece.Blob.Memory;
            version = piece.Version.Length > 0 ? piece.Version : version;
            Volatile.Write(ref _arrived, _arrived + (ulong)last.Length);
            Volatile.Write(ref _remaining, piece.RemainingBytes);
        }

        var hash = await database.FinishAsync();
        await file.WriteAsync(last, stopping);
        if (!last.Span.SequenceEqual(hash))
            throw new IOException(
                "the snapshot was damaged in transfer (SHA-256 does not match); run the command again"
            );
        return version;
    }

    private string Shown()
    {
        var arrived = Volatile.Read(ref _arrived);
        return arrived == 0
            ? "waiting for the member, which copies and measures its store before it sends any data"
            : $"{GoNumbers.Size(arrived)} of {GoNumbers.Size(arrived + Volatile.Read(ref _remaining))}";
    }
}
