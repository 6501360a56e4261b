namespace KvStore.Api;

/// <summary>Timestamps that divide a call into stages. Zero means that the call did not reach the stage.</summary>
/// <param name="Asked">The call's command, or else its first request, was passed to the node.</param>
/// <param name="Applying">The node began to apply the batch with the call's command. Zero for a read.</param>
/// <param name="Replied">The node's last reply came, or the call stopped waiting for it.</param>
internal readonly record struct CallTimestamps(long Asked, long Applying, long Replied);
