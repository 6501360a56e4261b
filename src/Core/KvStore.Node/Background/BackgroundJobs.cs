namespace KvStore.Node;

/// <summary>The objects that do the Background lane's long-running work. Only that lane runs them.</summary>
internal sealed record BackgroundJobs(
    SnapshotSender Sender,
    SnapshotReceiver Receiver,
    KvHashQueue Hashes,
    StoreCopies Copies,
    StoreScrub StoreScrub,
    LogScrub LogScrub,
    RepairIntake Repairs
);
