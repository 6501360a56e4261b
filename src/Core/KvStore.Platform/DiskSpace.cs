namespace KvStore.Platform;

/// <summary>The size of a disk, and the bytes of it that this process may still use.</summary>
public readonly record struct DiskSpace(long TotalBytes, long FreeBytes)
{
    public static DiskSpace Unlimited => new(long.MaxValue, long.MaxValue);

    /// <summary>
    /// The one rule for data that a member keeps for somebody who is away, and can do without (ADR 0060): it may take
    /// half of the space that would be free without it, after room for the member's own work. Ask again every second,
    /// because other programs share the disk.
    /// </summary>
    /// <param name="heldBytes">The space that such data takes now.</param>
    /// <param name="logSegmentBytes">
    /// The log needs three more segments: two are filled between two flushes, and one is started.
    /// </param>
    /// <param name="storeFileBytes">
    /// The files of a store on this disk. A merge needs as much again, and so does a snapshot.
    /// </param>
    public long SpareBytes(long heldBytes, long logSegmentBytes, long storeFileBytes) =>
        Math.Max(((FreeBytes - (3 * logSegmentBytes) - (2 * storeFileBytes)) / 2) + (heldBytes / 2), 0);
}
