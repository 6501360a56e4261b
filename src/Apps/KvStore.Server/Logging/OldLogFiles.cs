using System.Globalization;
using System.IO.Compression;
using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>
/// Names, compresses and deletes the rotated files of the log at the full path <paramref name="current"/>. A name
/// contains the time of the rotation, as in etcd (<c>etcd-2026-01-02T15-04-05.000.log</c>). Called by one thread.
/// </summary>
internal sealed class OldLogFiles(string current, LogRotation rotation, TimeProvider clock)
{
    private const string TimeFormat = "yyyy-MM-dd'T'HH-mm-ss.fff";
    private const string CompressedEnd = ".gz";
    private const string UnfinishedEnd = CompressedEnd + ".tmp";

    public Task Tidied { get; private set; } = Task.CompletedTask;

    public string NextName() =>
        Beginning + Now.ToString(TimeFormat, CultureInfo.InvariantCulture) + Path.GetExtension(current);

    /// <summary>
    /// Compresses and deletes old files on a separate thread: that takes seconds, in which the log's queue could
    /// overflow, and the disk may hang.
    /// </summary>
    public void BeginTidying() =>
        Tidied = Tidied.ContinueWith(
            _ => Tidy(),
            CancellationToken.None,
            TaskContinuationOptions.HideScheduler,
            Grpc.BlockingWork.Scheduler
        );

    private DateTimeOffset Now => rotation.UsesLocalTime ? clock.GetLocalNow() : clock.GetUtcNow();

    private string Beginning =>
        Path.Combine(Path.GetDirectoryName(current)!, Path.GetFileNameWithoutExtension(current) + "-");

    private void Tidy()
    {
        try
        {
            var older = Older().OrderByDescending(file => file.Time).ToList();
            var now = Now.DateTime;
            for (var i = 0; i < older.Count; i++)
            {
                var (path, time) = older[i];
                var isSurplus = rotation.BackupsMax > 0 && i >= rotation.BackupsMax;
                var isTooOld = rotation.AgeDaysMax > 0 && now - time > TimeSpan.FromDays(rotation.AgeDaysMax);
                if (isSurplus || isTooOld)
                    Remove(path);
                else if (rotation.Compresses && !path.EndsWith(CompressedEnd, StringComparison.Ordinal))
                    Compress(path);
            }
        }
        catch (Exception busy) when (busy is IOException or UnauthorizedAccessException)
        {
            // An old file that stays does no harm. The next rotation tries again.
        }
    }

    private IEnumerable<(string Path, DateTime Time)> Older()
    {
        var extension = Path.GetExtension(current);
        foreach (var path in Directory.EnumerateFiles(Path.GetDirectoryName(current)!))
        {
            var plain = path.EndsWith(CompressedEnd, StringComparison.Ordinal) ? path[..^CompressedEnd.Length] : path;
            if (!plain.StartsWith(Beginning, StringComparison.Ordinal))
                continue;
            if (!plain.EndsWith(extension, StringComparison.Ordinal))
                continue;
            var stamp = plain[Beginning.Length..^extension.Length];
            if (
                DateTime.TryParseExact(
                    stamp,
                    TimeFormat,
                    CultureInfo.InvariantCulture,
                    DateTimeStyles.None,
                    out var time
                )
            )
                yield return (path, time);
        }
    }

    /// <summary>Deletes an old file, and a partly compressed one that a crash may have left.</summary>
    private static void Remove(string path)
    {
        File.Delete(path);
        File.Delete(path + UnfinishedEnd);
    }

    // Writes to a temporary name first, and syncs before it deletes, so that a crash or a loss of power leaves one
    // whole file.
    private static void Compress(string path)
    {
        var unfinished = path + UnfinishedEnd;
        using (var from = File.OpenRead(path))
        using (var file = new FileStream(unfinished, LogFile.Private(FileMode.Create, FileAccess.Write)))
        {
            using (var to = new GZipStream(file, CompressionLevel.Fastest, leaveOpen: true))
                from.CopyTo(to);
            OutputFiles.Sync(file);
        }

        File.Move(unfinished, path + CompressedEnd, overwrite: true);
        FileNames.Sync(path);
        File.Delete(path);
    }
}
