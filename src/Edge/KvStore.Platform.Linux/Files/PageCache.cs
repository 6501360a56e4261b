using System.Globalization;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Platform.Linux;

/// <summary>The system's cache of files. Any thread.</summary>
public static class PageCache
{
    /// <summary>
    /// <see cref="Load"/> awaits each piece of this size, so other requests to the disk wait behind one piece at most.
    /// That is 4 ms at 125 MB/s.
    /// </summary>
    private const int PieceBytes = 512 << 10;

    /// <summary>Linux may cut longer advice down to the disk's read-ahead, which has this size by default.</summary>
    private const int AdviceBytes = 128 << 10;

    /// <summary>
    /// Each gap between cached pages takes a request of its own. At 3,000 IOPS, this many take as long as a piece.
    /// </summary>
    private const int GapsMax = 12;

    /// <summary>The calling thread's counters. They stay zero if the system has none.</summary>
    public static ThreadReads ReadsOfThread()
    {
        const int OfThread = 1; // RUSAGE_THREAD
        const int UsageWords = 36; // struct rusage, which is longer in musl than in glibc
        const int BlocksReadAt = 11; // ru_inblock
        const int WaitsAt = 16; // ru_nvcsw
        if (!OperatingSystem.IsLinux())
            return default;
        Span<nint> usage = stackalloc nint[UsageWords];
        var isKnown = Libc.GetUsage(OfThread, ref MemoryMarshal.GetReference(usage)) == 0;
        return isKnown ? new ThreadReads(usage[BlocksReadAt], usage[WaitsAt]) : default;
    }

    /// <summary>The machine's memory that is free or only caches files. Zero outside Linux.</summary>
    public static long AvailableBytes()
    {
        if (!OperatingSystem.IsLinux())
            return 0;
        foreach (var line in File.ReadLines("/proc/meminfo"))
        {
            if (line.Split(' ', StringSplitOptions.RemoveEmptyEntries) is ["MemAvailable:", var kibibytes, "kB"])
                return long.Parse(kibibytes, CultureInfo.InvariantCulture) << 10;
        }

        return 0;
    }

    /// <summary>Drops a file's pages from the cache, except those that are not written yet.</summary>
    public static void Evict(string path)
    {
        if (!OperatingSystem.IsLinux())
            return;
        using var file = File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete);
        _ = Libc.FileAdvise(file, offset: 0, length: 0, Libc.AdviseDontNeed);
    }

    /// <summary>
    /// Brings the first bytes of a file into the cache, in order. Unlike a read, this copies nothing, and does not mark
    /// the pages as used, which would add them to the working set of a container. Only for Linux.
    /// </summary>
    public static void Load(string path, long bytes, CancellationToken stop)
    {
        using var file = File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete);
        // The system's own read-ahead may be many times as large as a piece.
        _ = Libc.FileAdvise(file, offset: 0, length: 0, Libc.AdviseRandom);
        for (var start = 0L; start < bytes; start += PieceBytes)
        {
            stop.ThrowIfCancellationRequested();
            LoadPiece(file, start, (int)Math.Min(PieceBytes, bytes - start));
        }
    }

    /// <summary>Decides how to load a piece, from what mincore(2) says about each of its pages.</summary>
    internal static PieceLoading PlanLoading(ReadOnlySpan<byte> pages)
    {
        var gaps = 0;
        var lastMissing = -1;
        for (var page = 0; page < pages.Length; page++)
        {
            var isCached = (pages[page] & 1) != 0;
            if (isCached)
                continue;
            if (page == 0 || lastMissing < page - 1)
                gaps++;
            lastMissing = page;
        }

        var startsAfresh = gaps > GapsMax;
        return new PieceLoading(startsAfresh, AwaitedPage: startsAfresh || gaps == 0 ? pages.Length - 1 : lastMissing);
    }

    private static void LoadPiece(SafeFileHandle file, long start, int bytes)
    {
        var pageBytes = Environment.SystemPageSize;
        Span<byte> pages = stackalloc byte[(bytes + pageBytes - 1) / pageBytes];
        FindCachedPages(file, start, bytes, pages);
        var plan = PlanLoading(pages);
        if (plan.StartsAfresh)
            _ = Libc.FileAdvise(file, start, bytes, Libc.AdviseDontNeed);
        for (var done = 0; done < bytes; done += AdviceBytes)
            _ = Libc.FileAdvise(file, start + done, Math.Min(AdviceBytes, bytes - done), Libc.AdviseWillNeed);
        // Advice only starts the reads. This call waits for the last of them.
        RandomAccess.Read(file, stackalloc byte[1], start + ((long)plan.AwaitedPage * pageBytes));
    }

    /// <summary>If the system cannot tell, all pages count as missing.</summary>
    private static void FindCachedPages(SafeFileHandle file, long start, int bytes, Span<byte> pages)
    {
        var mapping = Libc.Map(address: 0, bytes, Libc.ProtectNone, Libc.MapShared, file, start);
        if (mapping == Libc.MapFailed)
            return;
        _ = Libc.InCore(mapping, bytes, ref MemoryMarshal.GetReference(pages));
        _ = Libc.Unmap(mapping, bytes);
    }
}

/// <summary>How a piece of a file gets into the page cache.</summary>
/// <param name="StartsAfresh">
/// Whether its cached pages are dropped first, so that a few large requests replace many small ones.
/// </param>
/// <param name="AwaitedPage">The page that arrives last. A wait for a cached page would not pace the loading.</param>
internal readonly record struct PieceLoading(bool StartsAfresh, int AwaitedPage);

/// <summary>How many blocks a thread has read, and how often it has given up its processor to wait.</summary>
public readonly record struct ThreadReads(long Blocks, long Waits)
{
    /// <summary>The blocks alone do not tell, because OpenZFS up to 2.2 also counts reads from its cache.</summary>
    public bool HasWaitedForDiskSince(ThreadReads before) => Blocks != before.Blocks && Waits != before.Waits;
}
