namespace KvStore.Platform;

/// <summary>The size of a disk, and the bytes of it that this process may still use.</summary>
public readonly record struct DiskSpace(long TotalBytes, long FreeBytes)
{
    public static DiskSpace Unlimited => new(long.MaxValue, long.MaxValue);

    /// <summary>
    /// The one rule for the disk space of optional data that a member keeps for an absent follower or archive (ADR
    /// 0060): half of what would be free without that data, after a reserve for the member's own work. Call it again
    /// every second, because other programs share the disk.
    /// </summary>
    /// <param name="heldBytes">The space that such data takes now.</param>
    /// <param name="logSegmentBytes">
    /// The log needs three more segments: two are filled between two flushes, and one is started.
    /// </param>
    /// <param name="storeFileBytes">
    /// The size of the store's files on this disk. A merge needs as much again, and so does a snapshot.
    /// </param>
    public long SpareBytes(long heldBytes, long logSegmentBytes, long storeFileBytes) =>
        Math.Max(((FreeBytes - (3 * logSegmentBytes) - (2 * storeFileBytes)) / 2) + (heldBytes / 2), 0);
}
