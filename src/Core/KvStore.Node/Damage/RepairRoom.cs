using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// Keeps repairs from filling the disk, which would stop a member that still works (DAMAGE-2). Owned by the Background
/// lane.
/// </summary>
internal sealed class RepairRoom(NodeOptions options, IFileSystem files, StoreCatalog catalog)
{
    /// <summary>The log needs three more segments: two are filled between two flushes, and one is started.</summary>
    private long ReserveBytes => 3 * options.Wal.SegmentBytes;

    private long FreeBytes => files.SpaceOf(options.StoreDirectory).FreeBytes;

    /// <summary>
    /// True if a transfer must end. The log's disk counts too, because the log is not trimmed during a repair.
    /// </summary>
    public bool IsUsedUp => Math.Min(FreeBytes, files.SpaceOf(options.WalDirectory).FreeBytes) < ReserveBytes;

    /// <summary>Returns why a second store of this size does not fit, or null if it does.</summary>
    public string? LackFor(long storeBytes)
    {
        RemoveDamagedUnlessRoomFor(storeBytes);
        var needed = storeBytes + ReserveBytes;
        var free = FreeBytes;
        if (free < needed)
            return $"{options.StoreDirectory} has no room for a second store: it needs {needed} bytes, {free} are free";
        return IsUsedUp ? $"{options.WalDirectory} needs {ReserveBytes} free bytes for the log during a repair" : null;
    }

    /// <summary>
    /// Removes the damaged store that the last repair has kept, if it takes the room that the member needs for a
    /// snapshot, a defragmentation or the next repair.
    /// </summary>
    public void RemoveDamagedUnlessRoomFor(long storeBytes)
    {
        if (catalog.Damaged is not null && FreeBytes < storeBytes + ReserveBytes)
            catalog.DiscardDamaged();
    }
}
