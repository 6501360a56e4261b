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

    /// <summary>The unit of <see cref="ThreadReads.Blocks"/>.</summary>
    private const int BlockBytes = 512;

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
    /// Brings the first bytes of a file into the cache, in order. It reads only the pieces that are partly cached,
    /// because a read marks pages as used, which adds them to the working set of a container. Only for Linux.
    /// </summary>
    public static void Load(string path, long bytes, CancellationToken stop)
    {
        using var file = File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete);
        // The system's own read-ahead may be many times as large as a piece.
        _ = Libc.FileAdvise(file, offset: 0, length: 0, Libc.AdviseRandom);
        var buffer = new byte[64 << 10];
        for (var start = 0L; start < bytes; start += PieceBytes)
        {
            stop.ThrowIfCancellationRequested();
            LoadPiece(file, start, end: Math.Min(start + PieceBytes, bytes), buffer);
        }
    }

    /// <remarks>
    /// Advice only starts the reads, so a read of the last byte waits for them. In a piece with gaps, that byte may be
    /// cached. The requests for the gaps of many pieces would then fill the disk's queue, so such a piece is read
    /// whole. mincore(2) would show the gaps, but systemd's filter @system-service ends a process that calls it.
    /// </remarks>
    private static void LoadPiece(SafeFileHandle file, long start, long end, Span<byte> buffer)
    {
        var blocksBefore = ReadsOfThread().Blocks;
        for (var offset = start; offset < end; offset += AdviceBytes)
            _ = Libc.FileAdvise(file, offset, Math.Min(AdviceBytes, end - offset), Libc.AdviseWillNeed);
        var missingBytes = (ReadsOfThread().Blocks - blocksBefore) * BlockBytes;
        var hasGaps = missingBytes > 0 && missingBytes < end - start;
        for (var offset = hasGaps ? start : end - 1; offset < end; offset += buffer.Length)
            RandomAccess.Read(file, buffer[..(int)Math.Min(buffer.Length, end - offset)], offset);
    }
}

/// <summary>How many blocks a thread has read, and how often it has given up its processor to wait.</summary>
public readonly record struct ThreadReads(long Blocks, long Waits)
{
    /// <summary>The blocks alone do not tell, because OpenZFS up to 2.2 also counts reads from its cache.</summary>
    public bool HasWaitedForDiskSince(ThreadReads before) => Blocks != before.Blocks && Waits != before.Waits;
}
