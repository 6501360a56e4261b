namespace KvStore.Node;

/// <summary>The components that do the Background lane's long-running work. Only that lane calls them.</summary>
internal sealed record BackgroundJobs(
    SnapshotSender Sender,
    SnapshotReceiver Receiver,
    KvHashQueue Hashes,
    StoreCopies Copies
);
