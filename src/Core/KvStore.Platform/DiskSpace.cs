namespace KvStore.Platform;

/// <summary>The size of a disk, and the bytes of it that this process may still use.</summary>
public readonly record struct DiskSpace(long TotalBytes, long FreeBytes)
{
    public static DiskSpace Unlimited => new(long.MaxValue, long.MaxValue);

    /// <summary>How many files the disk can hold. Zero if its file system has no such limit.</summary>
    public long TotalInodes { get; init; }

    /// <summary>How many more files this process may create, if <see cref="TotalInodes"/> is not zero.</summary>
    public long FreeInodes { get; init; }

    /// <summary>
    /// The one rule for the disk space of optional data that a member keeps for an absent follower or archive (ADR
    /// 0060): half of what would be free without that data, after a reserve for the member's own work or for the
    /// kubelet, whichever is larger. Call it again every second, because other programs share the disk.
    /// </summary>
    /// <param name="heldBytes">The space that such data takes now.</param>
    /// <param name="logSegmentBytes">
    /// The log needs three more segments: two are filled between two flushes, and one is started.
    /// </param>
    /// <param name="storeFileBytes">
    /// The size of the store's files on this disk. A merge needs as much again, and so does a snapshot.
    /// </param>
    public long SpareBytes(long heldBytes, long logSegmentBytes, long storeFileBytes)
    {
        var free = FreeBytes + Math.Min(heldBytes, long.MaxValue - FreeBytes);
        var ownWork = (3 * logSegmentBytes) + (2 * storeFileBytes);
        // The kubelet's reserve always leaves 0.5 % of the disk. Otherwise a disk just above a threshold would have
        // nothing to spare, and the shortest outage would leave a gap in the archive beside gigabytes of free space.
        var forKubelet = Math.Min(KubeletReserve(free), free - (TotalBytes / 200));
        return Math.Max((free - Math.Max(ownWork, forKubelet)) / 2, 0);
    }

    /// <summary>
    /// By default, the kubelet evicts pods when less than 15 % of the disk with its images is free, or less than 10 %
    /// of the node's disk. A threshold that the disk is below in any case reserves nothing: optional data is not the
    /// cause, and a large disk may still have much room.
    /// </summary>
    private long KubeletReserve(long freeBytes)
    {
        var forImages = TotalBytes / 100 * 15;
        var forNode = TotalBytes / 10;
        if (freeBytes >= forImages)
            return forImages;
        return freeBytes >= forNode ? forNode : 0;
    }
}
