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
    /// In a tight heap, blocks from this size on are mapped separately. RocksDB allocates its memory tables in blocks
    /// of at least this size.
    /// </summary>
    private const int MappedBytesMin = 256 << 10;

    /// <summary>
    /// The free memory that an arena of a tight heap keeps at its end. With a fixed <see cref="MapThreshold"/>, glibc
    /// would keep only 128 KiB. Each scan's buffers would then be returned to the system and allocated again, which
    /// caused 43 page faults per read of 500 keys.
    /// </summary>
    private const int KeptBytesMax = 1 << 20;

    /// <summary>
    /// Otherwise both limits are this many times as high, so that the buffers for the largest values are reused, too.
    /// Fresh pages would take three fifths of the time of a scan over values of 1 MB.
    /// </summary>
    private const int RoomyFactor = 8;

    /// <summary>The free memory that each arena may keep unless the heap is tight.</summary>
    public const long RoomyArenaBytes = RoomyFactor * KeptBytesMax;

    private static readonly bool _isGlibc = OperatingSystem.IsLinux() && NativeLibrary.TryLoad("libc.so.6", out _);

    /// <summary>
    /// Limits glibc's arenas, and makes it return large blocks to the system as soon as they are freed. By default, it
    /// keeps them in the allocating thread's arena, and has eight arenas per core.
    /// </summary>
    public static void KeepSmall(int arenas, bool isTight)
    {
        if (!_isGlibc)
            return;
        var factor = isTight ? 1 : RoomyFactor;
        _ = SetOption(MapThreshold, factor * MappedBytesMin);
        _ = SetOption(TrimThreshold, factor * KeptBytesMax);
        _ = SetOption(ArenasMax, arenas);
    }

    /// <summary>Returns all free pages to the system.</summary>
    public static void Trim()
    {
        if (_isGlibc)
            _ = TrimTo(0);
    }

    [DllImport("libc.so.6", EntryPoint = "mallopt")]
    private static extern int SetOption(int option, int value);

    [DllImport("libc.so.6", EntryPoint = "malloc_trim")]
    private static extern int TrimTo(nuint keptBytes);
}
