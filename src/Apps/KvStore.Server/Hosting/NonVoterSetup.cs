using KvStore.Api;
using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>
/// Records on disk if a non-voting member's data differs from the voters', for the next start, and if it is a read
/// replica, for a restore.
/// </summary>
internal static class NonVoterSetup
{
    public static void Attach(NonVoterGuard guard, ServerOptions options, PinnedDirectories pins, ILogger logger)
    {
        var mark = pins.Resolve(NodeSetup.AsGiven(options).DiffersMarker);
        guard.HasOtherData = PathFacts.Exists(mark);
        if (guard.HasOtherData && options.Maintenance.ForcesNewCluster)
            logger.Warn(
                "the leader found that this member's data differs from the voters', so it may be wrong; prefer another member or a backup"
            );
        guard.OnOtherData = () =>
        {
            try
            {
                File.WriteAllText(mark, "The leader has found that this member's data differs from the voters'.\n");
                FileNames.Sync(mark);
            }
            catch (IOException failed)
            {
                logger.Fail(
                    failed,
                    "cannot record that this member's data differs; do not start it again with this data"
                );
            }
        };
        // The caller is the thread that sends the ticks, which must not wait for the disk.
        var replicaMarker = pins.Resolve(NodeSetup.AsGiven(options).ReadReplicaMarker);
        var recording = Task.CompletedTask;
        guard.OnRole = isReadReplica =>
            recording = recording.ContinueWith(
                _ => RecordRole(replicaMarker, isReadReplica, logger),
                TaskScheduler.Default
            );
    }

    private static void RecordRole(string marker, bool isReadReplica, ILogger logger)
    {
        try
        {
            if (PathFacts.Exists(marker) == isReadReplica)
                return;
            if (isReadReplica)
                File.WriteAllText(marker, "This member is a read replica.\n");
            else
                File.Delete(marker);
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException or StorageException)
        {
            logger.Warn("cannot record whether this member is a read replica", ("error", failed.Message));
        }
    }
}
