namespace KvStore.Api;

/// <summary>The choices and limits of the audit trail.</summary>
public sealed record AuditOptions
{
    /// <summary>The member's name, so that the lines of several members can be merged.</summary>
    public required string Member { get; init; }

    public required AuditPolicy Policy { get; init; }

    /// <summary>
    /// True: audited calls are refused while the file fails or is behind. False: they go on, and lines may be dropped.
    /// </summary>
    public required bool RefusesCalls { get; init; }

    public required TimeProvider Time { get; init; }

    /// <summary>
    /// Maximum size of the lines that wait for the file: about 150,000 puts. Further lines are dropped.
    /// </summary>
    public int QueueBytesMax { get; init; } = 32 * 1024 * 1024;

    /// <summary>
    /// The file is behind from this size on. The rest of the queue is for logins, calls that have begun, and expiring
    /// leases.
    /// </summary>
    public int BehindBytes => QueueBytesMax / 8;

    /// <summary>
    /// Logins pass up to this size. Anybody can try to log in, so they must not take the room for changes.
    /// </summary>
    public int LoginBytes => QueueBytesMax / 2;

    /// <summary>
    /// The file is also behind while one write or sync takes longer than this: about the time limit of a request.
    /// </summary>
    public TimeSpan StallTime { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The pause after a failed write.</summary>
    public TimeSpan RetryInterval { get; init; } = TimeSpan.FromMilliseconds(250);

    /// <summary>How long a stopping member waits for a file that hangs. The whole stop may take 9 s.</summary>
    public TimeSpan StopTime { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Callers that are remembered after they gave up on a command. A guess: several times the calls that wait on a
    /// busy member.
    /// </summary>
    public int AbandonedCallsMax { get; init; } = 16_384;
}

/// <summary>
/// Stores the lines of the audit trail. One thread calls it. Both methods may block, and throw
/// <see cref="IOException"/>.
/// </summary>
public interface IAuditFile
{
    /// <summary>
    /// Appends whole lines. If it fails, the next call begins with the same lines, and none of them may be stored
    /// twice.
    /// </summary>
    void Append(ReadOnlySpan<byte> lines);

    void Sync();
}
