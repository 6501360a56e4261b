namespace KvStore.Api;

public sealed record AuditOptions
{
    /// <summary>The member's name, so that the lines of several members can be merged.</summary>
    public required string Member { get; init; }

    public required AuditPolicy Policy { get; init; }

    /// <summary>
    /// If true, audited calls are refused while the audit file fails or lags. If false, they proceed, and lines may be
    /// dropped.
    /// </summary>
    public required bool RefusesCalls { get; init; }

    public required TimeProvider Time { get; init; }

    /// <summary>
    /// Maximum size of the lines that wait for the file: about 150,000 puts. Further lines are dropped.
    /// </summary>
    public int QueueBytesMax { get; init; } = 32 * 1024 * 1024;

    /// <summary>
    /// From this queue size on, the file counts as lagging. The remaining space is for logins, calls in flight, and
    /// lease expiries.
    /// </summary>
    public int BehindBytes => QueueBytesMax / 8;

    /// <summary>
    /// Logins are admitted up to this queue size. Anybody can try to log in, so the rest is kept for the audit lines of
    /// writes.
    /// </summary>
    public int LoginBytes => QueueBytesMax / 2;

    /// <summary>
    /// The file counts as lagging while one write or sync takes longer than this, which is about the request timeout.
    /// </summary>
    public TimeSpan StallTime { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The backoff after a failed write of audit lines.</summary>
    public TimeSpan RetryInterval { get; init; } = TimeSpan.FromMilliseconds(250);

    /// <summary>How long a stopping member waits for a file that hangs. The whole stop may take 9 s.</summary>
    public TimeSpan StopTime { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How many abandoned proposals are remembered, to attribute them if they are applied later. A guess: several times
    /// the calls pending on a busy member.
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
    /// Appends whole lines. After a failure, the next call starts with the same lines, which must not be stored twice.
    /// </summary>
    void Append(ReadOnlySpan<byte> lines);

    void Sync();
}
