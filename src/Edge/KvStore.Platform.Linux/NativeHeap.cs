using System.Runtime.InteropServices;

namespace KvStore.Platform.Linux;

/// <summary>
/// The memory that the C library holds for RocksDB and OpenSSL. Only glibc keeps freed memory; elsewhere these calls do
/// nothing.
/// </summary>
public static class NativeHeap
{
    /// <summary>M_TRIM_THRESHOLD, M_MMAP_THRESHOLD and M_ARENA_MAX of mallopt(3).</summary>
    private const int TrimThreshold = -1;

    private const int MapThreshold = -3;

    private const int ArenasMax = -8;

    /// <summary>
    /// Blocks from this size on are mapped separately. RocksDB allocates its memory tables in blocks of at least this
    /// size.
    /// </summary>
    public const int MappedBytesMin = 256 << 10;

    /// <summary>
    /// The free memory that a malloc arena keeps at its end. With a fixed <see cref="MapThreshold"/>, glibc would keep
    /// only 128 KiB. Each scan's buffers would then be returned to the system and allocated again, which caused 43 page
    /// faults per read of 500 keys.
    /// </summary>
    private const int KeptBytesMax = 1 << 20;

    /// <summary>A wide heap has both limits this many times as high: enough for the largest values.</summary>
    private const int WideFactor = 8;

    /// <summary>The free memory that each arena of a wide heap may keep.</summary>
    public const long WideArenaBytes = WideFactor * KeptBytesMax;

    private static readonly bool _isGlibc = OperatingSystem.IsLinux() && NativeLibrary.TryLoad("libc.so.6", out _);
    private static readonly Lock _lock = new();
    private static bool _mayWiden;
    private static int _wideners;

    /// <summary>
    /// Limits glibc's arenas, and makes it return large blocks to the system as soon as they are freed. By default, it
    /// keeps them in the allocating thread's arena, and has eight arenas per core.
    /// </summary>
    public static void KeepSmall(int arenas, bool mayWiden)
    {
        if (!_isGlibc)
            return;
        _ = SetOption(ArenasMax, arenas);
        lock (_lock)
        {
            _mayWiden = mayWiden;
            SetLimits(factor: 1);
        }
    }

    /// <summary>
    /// Lets the heap reuse large blocks until <see cref="Narrow"/> is called as often. Otherwise each gets new pages,
    /// which takes three fifths of a scan over values of 1 MB. A heap that is always wide would keep freed memory
    /// tables, and make a small member a third larger.
    /// </summary>
    public static void Widen()
    {
        lock (_lock)
        {
            if (++_wideners == 1 && _mayWiden)
                SetLimits(WideFactor);
        }
    }

    public static void Narrow()
    {
        lock (_lock)
        {
            if (--_wideners == 0 && _mayWiden)
                SetLimits(factor: 1);
        }
    }

    /// <summary>Returns all free pages to the system.</summary>
    public static void Trim()
    {
        if (_isGlibc)
            _ = TrimTo(0);
    }

    private static void SetLimits(int factor)
    {
        _ = SetOption(MapThreshold, factor * MappedBytesMin);
        _ = SetOption(TrimThreshold, factor * KeptBytesMax);
    }

    [DllImport("libc.so.6", EntryPoint = "mallopt")]
    private static extern int SetOption(int option, int value);

    [DllImport("libc.so.6", EntryPoint = "malloc_trim")]
    private static extern int TrimTo(nuint keptBytes);
}
