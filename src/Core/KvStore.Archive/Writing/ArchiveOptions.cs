namespace KvStore.Archive;

/// <summary>The limits and times of a member's archive, with their reasons.</summary>
public sealed record ArchiveOptions
{
    /// <summary>
    /// The memory for changes on their way to the member's disk. A disk that hangs for longer than it lasts leaves a
    /// gap.
    /// </summary>
    public required int RingBytes { get; init; }

    /// <summary>
    /// The most disk space for changes that wait. It lasts twelve minutes at the 4 MB a second of a large Kubernetes.
    /// </summary>
    public long QueueDiskBytesMax { get; init; } = 3L << 30;

    /// <summary>Of the member's log, which comes first on its disk.</summary>
    public long LogSegmentBytes { get; init; } = 64L << 20;

    /// <summary>How far back a restore can go. Zero: for ever.</summary>
    public required TimeSpan Retention { get; init; }

    /// <summary>Tells an archive that has gone from a new one at another URL.</summary>
    public ulong UrlHash { get; init; }

    /// <summary>A mount can cover a directory at any time, but not a bucket.</summary>
    public bool IsInDirectory { get; init; } = true;

    /// <summary>
    /// How long a member waits for an archive that has gone, before it begins a new one. Longer than systemd waits for
    /// a mount.
    /// </summary>
    public TimeSpan MountTimeout { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>
    /// The size at which a segment, a part or a merged object is full. About six are in memory at a time.
    /// </summary>
    public int ObjectBytes => RingBytes / 16;

    /// <summary>
    /// A segment takes a backlog up to this size. Uploads go one at a time, so it bounds the rate of changes. It is
    /// also the size of a file of the queue.
    /// </summary>
    public int SegmentBytesMax => RingBytes / 4;

    /// <summary>
    /// The least time between two segments that are not full. It leaves half of the promised second for the upload.
    /// </summary>
    public TimeSpan SegmentInterval { get; init; } = TimeSpan.FromMilliseconds(450);

    /// <summary>How often the queue is looked at. Applying an entry wakes nobody.</summary>
    public TimeSpan PollInterval { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// The pause after a failure of the store. It also limits the requests that a broken store is paid for.
    /// </summary>
    public TimeSpan RetryInterval { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// How often a follower with new changes looks whether they are archived. Each look is two paid requests.
    /// </summary>
    public TimeSpan CheckInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// A follower that would leave a gap waits so many checks longer, because another member may still have the
    /// changes.
    /// </summary>
    public int ChecksBeforeGap { get; init; } = 6;

    /// <summary>
    /// How often segments are merged and old objects removed. It keeps single segments to about two pages of a listing.
    /// </summary>
    public TimeSpan UpkeepInterval { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// The objects that upkeep reads or deletes at once. With them it keeps up with a store that takes two seconds for
    /// a call.
    /// </summary>
    public int CallsAtOnce { get; init; } = 16;

    /// <summary>The pause after failed upkeep. Each attempt at a base makes the member flush its store.</summary>
    public TimeSpan UpkeepRetryInterval { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// An object is deleted only when it has been useless for this long. Writers depend on it, too (AR-2), so no
    /// release may shorten it.
    /// </summary>
    public TimeSpan DeletionGrace { get; init; } = TimeSpan.FromMinutes(4);

    /// <summary>Added to <see cref="Retention"/>, so that a restore of the oldest moment can finish.</summary>
    public TimeSpan RestoreGrace { get; init; } = TimeSpan.FromHours(1);

    /// <summary>
    /// A cluster with changes gets a new base at least this often, because only a base lets older objects go.
    /// </summary>
    public TimeSpan BaseInterval { get; init; } = TimeSpan.FromDays(1);

    internal TimeSpan TimeBetweenBases =>
        Retention > TimeSpan.Zero && Retention < BaseInterval ? Retention : BaseInterval;

    /// <summary>
    /// A new base is also due when the changes are larger than the last base and than this. It bounds the time of a
    /// restore.
    /// </summary>
    public long BaseAfterBytes { get; init; } = 64L << 20;

    /// <summary>The longest pause after a base or a merge that did not fit.</summary>
    public TimeSpan FullStoreBackoffMax { get; init; } = TimeSpan.FromHours(1);

    /// <summary>
    /// How long a base waits for the member or the store. Meanwhile it keeps files of the member on disk.
    /// </summary>
    public TimeSpan BaseTimeout { get; init; } = TimeSpan.FromMinutes(1);
}
