using System.Diagnostics;
using KvStore.Platform.Linux;
using Serilog;

namespace KvStore.Server;

/// <summary>
/// Loads the store's files into the page cache after a start, while the member already serves. After a reboot, each
/// value of a list would otherwise cost one random read of the disk.
/// </summary>
internal static class StoreWarmUp
{
    /// <summary>
    /// Files of more than this many times the room stay cold. The loading would delay all reads, and spare few.
    /// </summary>
    private const int FileBytesPerRoomByteMax = 4;

    /// <summary>Nobody waits for the thread, because it changes nothing, and its disk may hang.</summary>
    public static void Start(string directory, MemoryBudget budget, ILogger logger, CancellationToken stop) =>
        new Thread(() => Run(directory, budget, logger, stop)) { Name = "warm up", IsBackground = true }.Start();

    /// <summary>How much of the files to load. A quarter of the unused memory is left for the member to grow.</summary>
    internal static long BytesToLoad(long fileBytes, long unusedBudgetBytes, long availableBytes)
    {
        var room = Math.Min(unusedBudgetBytes, availableBytes) / 4 * 3;
        return fileBytes / FileBytesPerRoomByteMax >= room ? 0 : Math.Min(fileBytes, room);
    }

    private static void Run(string directory, MemoryBudget budget, ILogger logger, CancellationToken stop)
    {
        var started = Stopwatch.GetTimestamp();
        try
        {
            var files = new DirectoryInfo(directory).GetFiles("*.sst").Where(static file => file.Exists).ToList();
            var fileBytes = files.Sum(static file => file.Length);
            var bytes = BytesToLoad(fileBytes, budget.Bytes - Environment.WorkingSet, PageCache.AvailableBytes());
            if (bytes == 0)
                return;
            Load(files, bytes, stop);
            logger.Info(
                "loaded the store into the page cache",
                ("loaded-bytes", bytes),
                ("file-bytes", fileBytes),
                ("took", Stopwatch.GetElapsedTime(started))
            );
        }
        catch (Exception ended) when (ended is OperationCanceledException or DirectoryNotFoundException)
        {
            // The member stops, or a snapshot has replaced the store.
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            var error = PinnedDirectories.WithNames(failed.Message);
            logger.Warn("failed to load the store into the page cache", ("error", error));
        }
    }

    /// <summary>Begins with the newest files, which have the fewest replaced values.</summary>
    private static void Load(List<FileInfo> files, long bytesLeft, CancellationToken stop)
    {
        foreach (var file in files.OrderByDescending(static file => file.LastWriteTimeUtc))
        {
            var bytes = Math.Min(file.Length, bytesLeft);
            bytesLeft -= bytes;
            try
            {
                PageCache.Load(file.FullName, bytes, stop);
            }
            catch (FileNotFoundException)
            {
                // A merge has replaced the file, and its output is in the cache.
            }
        }
    }
}
