namespace KvStore.Node;

/// <summary>Owned by the Background lane.</summary>
internal sealed record BackgroundJobs(
    SnapshotSender Sender,
    SnapshotReceiver Receiver,
    KvHashQueue Hashes,
    StoreCopies Copies
);
