using KvStore.Api;
using KvStore.Platform.Linux;
using Serilog;

namespace KvStore.Server;

/// <summary>
/// Logs when a non-voting member stops serving. If its data differs from the voters', records that on disk for the next
/// start.
/// </summary>
internal static class NonVoterSetup
{
    public static void Attach(NonVoterGuard guard, ServerOptions options, ILogger logger)
    {
        var mark = NodeSetup.AsGiven(options).DiffersMarker;
        guard.HasOtherData = File.Exists(mark);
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
        guard.OnChanged = suspension =>
        {
            if (suspension is null)
                logger.Info("this member serves again");
            else
                logger.Fail(null, "this member has no vote and stops serving, because " + suspension.Reason);
        };
    }
}
