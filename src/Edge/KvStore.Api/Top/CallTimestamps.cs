namespace KvStore.Api;

/// <summary>Timestamps that divide a call into stages. Zero means that the call did not reach the stage.</summary>
/// <param name="Asked">The call's command, or else its first request, was passed to the node.</param>
/// <param name="Applying">The node began to apply the batch with the call's command. Zero for a read.</param>
/// <param name="Replied">The node's last reply came, or the call stopped waiting for it.</param>
internal readonly record struct CallTimestamps(long Asked, long Applying, long Replied)
{
    /// <summary>How long the call waited for its turn before <see cref="Asked"/>, in timestamp units.</summary>
    public long QueuedBefore { get; init; }

    /// <summary>How long the call has waited for its turn since <see cref="Replied"/>, in timestamp units.</summary>
    public long QueuedAfter { get; init; }

    public CallTimestamps WithQueueTime(long duration) => this with { QueuedAfter = QueuedAfter + duration };
}
