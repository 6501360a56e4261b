using System.Diagnostics;
using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>
/// Loads the store's files into the page cache while the member serves: after a start, a snapshot or a
/// defragmentation, and again when lists show that the system has evicted them. Each value of a list would otherwise
/// cost one random read of the disk. Any thread.
/// </summary>
internal sealed class StoreWarmUp(MemoryBudget budget, ILogger logger)
{
    /// <summary>
    /// Files of more than this many times the room stay cold. The loading would delay all reads, and spare few.
    /// </summary>
    private const int FileBytesPerRoomByteMax = 4;

    /// <summary>The files are loaded again after lists have read from the disk this often.</summary>
    private const int DiskReadsPerLoading = 400;

    /// <summary>A loading was in vain if lists need the disk again this soon after its pause.</summary>
    private static readonly TimeSpan _cachedTimeMin = TimeSpan.FromMinutes(10);

    /// <summary>A small store is loaded in milliseconds, so the backoff must not begin with that duration.</summary>
    private static readonly TimeSpan _vainPauseMin = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan _pauseMax = TimeSpan.FromHours(1);

    /// <summary>How often an idle warm-up looks for a reason to load. The look makes no system call.</summary>
    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(1);

    private volatile TaskCompletionSource _defragmented = new();
    private long _diskReads;

    public void Start(JobSupervisor jobs, Func<string> directory, CancellationToken stop)
    {
        // The stop does not wait for the thread, because it changes nothing, and its disk may hang.
        Task LoadAsync(CancellationToken token) =>
            Grpc.BlockingWork.RunAsync(() => Run(directory, token), token).WaitAsync(token);

        jobs.Start("warm-up", LoadAsync, stop);
    }

    /// <summary>Counts a read of a list that the page cache could not serve.</summary>
    public void NoteDiskRead() => Interlocked.Increment(ref _diskReads);

    /// <summary>A defragmentation leaves files without dead values as they are, cached or not.</summary>
    public void NoteDefragmented() => _defragmented.TrySetResult();

    /// <summary>How much of the files to load. A quarter of the unused memory is left for the member to grow.</summary>
    internal static long BytesToLoad(long fileBytes, long unusedBudgetBytes, long availableBytes, bool isFirst)
    {
        var room = Math.Min(unusedBudgetBytes, availableBytes) / 4 * 3;
        // The lists of a store that does not fit always need the disk, so loading a part again would never end.
        if (fileBytes > room && !isFirst)
            return 0;
        return fileBytes / FileBytesPerRoomByteMax >= room ? 0 : Math.Min(fileBytes, room);
    }

    /// <summary>
    /// A limit that the member cannot see may evict the files at once. The pauses then grow, so that loading does not
    /// keep the disk busy.
    /// </summary>
    /// <param name="loading">The duration of the latest loading.</param>
    /// <param name="vainPause">The result of <see cref="VainPause"/> for the loading before.</param>
    internal static TimeSpan PauseAfter(TimeSpan loading, TimeSpan vainPause)
    {
        var pause = 2 * (loading + vainPause);
        return pause < _pauseMax ? pause : _pauseMax;
    }

    /// <summary>The pause from which the next one grows, or zero if the latest loading was worthwhile.</summary>
    /// <param name="pause">The pause after the latest loading.</param>
    /// <param name="untilDue">The time from the end of that pause until lists have asked for another loading.</param>
    internal static TimeSpan VainPause(TimeSpan pause, TimeSpan untilDue)
    {
        if (untilDue >= _cachedTimeMin)
            return TimeSpan.Zero;
        return pause > _vainPauseMin ? pause : _vainPauseMin;
    }

    private void Run(Func<string> directory, CancellationToken stop)
    {
        try
        {
            while (true)
                KeepWarm(directory, stop);
        }
        catch (OperationCanceledException)
        {
            // The member stops.
        }
    }

    /// <summary>
    /// Loads the present store, and loads it again when that is due. Returns once the store is a new one.
    /// </summary>
    private void KeepWarm(Func<string> directory, CancellationToken stop)
    {
        _defragmented = new TaskCompletionSource();
        var store = directory();
        var vainPause = TimeSpan.Zero;
        for (var isFirst = true; ; isFirst = false)
        {
            var started = Stopwatch.GetTimestamp();
            LoadStore(store, isFirst, stop);
            // The disk reads during a loading are no reason for another one.
            Interlocked.Exchange(ref _diskReads, 0);

            var pause = PauseAfter(Stopwatch.GetElapsedTime(started), vainPause);
            var loaded = Stopwatch.GetTimestamp();
            while (Stopwatch.GetElapsedTime(loaded) < pause || Interlocked.Read(ref _diskReads) < DiskReadsPerLoading)
            {
                if (_defragmented.Task.Wait(_pollInterval, stop) || directory() != store)
                    return;
            }

            vainPause = VainPause(pause, untilDue: Stopwatch.GetElapsedTime(loaded) - pause);
        }
    }

    private void LoadStore(string directory, bool isFirst, CancellationToken stop)
    {
        var started = Stopwatch.GetTimestamp();
        try
        {
            var files = new DirectoryInfo(directory).GetFiles("*.sst").Where(static file => file.Exists).ToList();
            var fileBytes = files.Sum(static file => file.Length);
            var unusedBudgetBytes = budget.Bytes - Environment.WorkingSet;
            var bytes = BytesToLoad(fileBytes, unusedBudgetBytes, PageCache.AvailableBytes(), isFirst);
            if (bytes == 0)
                return;
            Load(files, bytesLeftOut: fileBytes - bytes, stop);
            logger.Info(
                "loaded the store into the page cache",
                ("loaded-bytes", bytes),
                ("file-bytes", fileBytes),
                ("took", Stopwatch.GetElapsedTime(started))
            );
        }
        catch (DirectoryNotFoundException)
        {
            // A snapshot has replaced the store.
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException or NotSupportedException)
        {
            var error = PinnedDirectories.WithNames(failed.Message);
            logger.Warn("failed to load the store into the page cache", ("error", error));
        }
    }

    /// <summary>
    /// Leaves out the oldest files, which have the most replaced values. The others are loaded from old to new. A
    /// backup or a snapshot reads in about that order, so it finds the files cached, and does not compete for the disk.
    /// </summary>
    private static void Load(List<FileInfo> files, long bytesLeftOut, CancellationToken stop)
    {
        foreach (var file in files.OrderBy(static file => file.LastWriteTimeUtc))
        {
            var bytes = Math.Max(file.Length - bytesLeftOut, 0);
            bytesLeftOut -= file.Length - bytes;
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
