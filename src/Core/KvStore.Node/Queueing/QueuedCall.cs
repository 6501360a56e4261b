using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>A call that waits for its turn in a <see cref="FairQueue{T}"/>.</summary>
public abstract class QueuedCall
{
    /// <summary>The measured memory of an open call's objects, without its request.</summary>
    public const int OverheadBytes = 10 << 10;

    /// <summary>The work that the call causes. All calls of a queue use the same unit.</summary>
    public required long Cost { get; init; }

    public required Instant Since { get; init; }

    /// <summary>
    /// A turn after this time leaves too little of the call's timeout, so the call is then refused. Otherwise all of a
    /// flooder's calls would begin just before their deadlines, and none would finish. Null: no turn is too late.
    /// </summary>
    public required Instant? LatestTurn { get; init; }

    public required int RequestBytes { get; init; }

    internal long MemoryBytes => OverheadBytes + RequestBytes;
}
