using KvStore.Primitives;
using Serilog;

namespace KvStore.Server;

/// <summary>Logs compactions with etcd's messages.</summary>
internal static class CompactionLog
{
    public static Action<Revision, TimeSpan> ByTime(ILogger logger, TimeSpan retained) =>
        (revision, took) =>
            logger.Info(
                "completed auto periodic compaction",
                ("revision", revision.Value),
                ("compact-period", retained),
                ("took", took)
            );

    public static Action<Revision, TimeSpan> ByRevision(ILogger logger, long retained) =>
        (revision, took) =>
            logger.Info(
                "completed auto revision compaction",
                ("revision", revision.Value),
                ("revision-compaction-retention", retained),
                ("took", took)
            );
}
