using KvStore.Primitives;

namespace KvStore.Node.Tests;

internal static class Queued
{
    public static Flow Flow(string user, int connection = 0) => new(new ClientName(user, "127.0.0.1"), $"{connection}");

    public static QueuedWrite Write(ulong id, long cost = 1, Instant? latestTurn = null, Instant since = default) =>
        new()
        {
            Proposal = new Proposal(new RequestId(id), default),
            Cost = cost,
            Since = since,
            LatestTurn = latestTurn,
            RequestBytes = 0,
            KeyHash = 0,
            IsRemoval = false,
        };
}
