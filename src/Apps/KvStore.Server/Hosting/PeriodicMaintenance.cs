using KvStore.Api;
using KvStore.Node;
using KvStore.Primitives;
using Serilog;

namespace KvStore.Server;

/// <summary>Runs automatic compaction and compares the members' data.</summary>
internal sealed class PeriodicMaintenance(
    IKvNode node,
    EtcdServices services,
    ApiOptions options,
    MaintenanceSettings settings,
    ILogger logger
)
{
    private readonly CorruptionCheck _check = services.Corruption;

    /// <summary>
    /// Compares the data before the member serves clients (--feature-gates=InitialCorruptCheck=true).
    /// </summary>
    public async Task CheckAsync(CancellationToken stopping)
    {
        if (!settings.ChecksAtStart)
            return;
        logger.Info("starting initial corruption check", ("member-id", node.Status.Self.ToString()));
        if (await _check.CheckSelfAsync(stopping) is { } difference)
            throw new StartException(
                $"{node.Status.Self} found data inconsistency with peers: {difference}; "
                    + $"start all other members, and if only this one still fails, {Remedies.Rejoin}"
            );
        logger.Info("initial corruption checking passed; no corruption", ("member-id", node.Status.Self.ToString()));
    }

    public void Start(JobSupervisor jobs, CancellationToken stopping)
    {
        _check.OnCorrupt = LogCorrupt;
        _check.OnChecked = LogChecked;
        _check.OnLearnerDiffers = (learner, difference) =>
            logger.Fail(
                null,
                "found a member without a vote that has different data; it stops serving",
                ("member", learner.ToString()),
                ("difference", difference.ToString())
            );
        services.Comparison.OnAligned = LogAligned;
        services.Digests.OnChanged = LogDigests;
        jobs.Start("digest-check", services.Digests.RunAsync, stopping);
        if (settings.RetainedTime > TimeSpan.Zero)
            jobs.Start("auto-compaction", CompactionByTime(), stopping);
        if (settings.RetainedRevisions > 0)
            jobs.Start("auto-compaction", CompactionByRevision(), stopping);
        if (settings.CheckInterval > TimeSpan.Zero)
            jobs.Start("corruption-check", CheckAllAsync, stopping);
        if (settings.CompactionCheckInterval > TimeSpan.Zero)
            jobs.Start("compaction-check", CheckCompactionsAsync, stopping);
    }

    private Func<CancellationToken, Task> CompactionByTime()
    {
        var compaction = Compaction(CompactionLog.ByTime(logger, settings.RetainedTime));
        return stopping => compaction.RunAsync(now => CompactionSchedule.ByTime(settings.RetainedTime, now), stopping);
    }

    private Func<CancellationToken, Task> CompactionByRevision()
    {
        var compaction = Compaction(CompactionLog.ByRevision(logger, settings.RetainedRevisions));
        return stopping =>
            compaction.RunAsync(_ => CompactionSchedule.ByRevision(settings.RetainedRevisions), stopping);
    }

    private Task CheckAllAsync(CancellationToken stopping) =>
        _check.RunAsync(settings.CheckInterval, ofCompactions: false, stopping);

    private Task CheckCompactionsAsync(CancellationToken stopping) =>
        _check.RunAsync(settings.CompactionCheckInterval, ofCompactions: true, stopping);

    private void LogCorrupt(MemberId corrupt, Difference difference) =>
        logger.Fail(
            null,
            corrupt.IsNone
                ? "members have different data and no majority agrees; raised the CORRUPT alarm"
                : "found a member with different data; raised the CORRUPT alarm",
            ("member", corrupt.ToString()),
            ("difference", difference.ToString())
        );

    private void LogDigests(MemberId voter, DigestVerdict verdict)
    {
        var peer = ("remote-peer-id", voter.ToString());
        var index = ("index", verdict.Index.Value);
        if (verdict.Differs)
            logger.Fail(
                null,
                "this member and a peer have different data; `kvctl doctor` says which one to replace",
                peer,
                index
            );
        else
            logger.Warn(
                "the digests of this member and a peer match again; "
                    + "unless one of the two was replaced, confirm with `kvctl doctor --hash` that their data does",
                peer,
                index
            );
    }

    private void LogAligned(IReadOnlyList<string> users) =>
        logger.Warn(
            users.Count == 0
                ? "members had different revisions of authentication, and nothing else differs; all take the highest"
                : "members had different hashes of these users' passwords, as etcd 3.4 leaves them; all take the majority's, or else the leader's",
            ("users", users)
        );

    /// <summary>Logs a corruption check with etcd's messages.</summary>
    private void LogChecked(CorruptionCheckRun run)
    {
        if (run.Revision == Revision.Zero)
        {
            logger.Warn(
                "skipped a corruption check: this member could not confirm that it leads, or could not hash its data"
            );
            return;
        }

        logger.Info(
            run.IsOfCompaction ? "finished compaction hash check" : "finished peer corruption check",
            ("revision", run.Revision.Value),
            ("number-of-peers-checked", run.PeersChecked),
            ("number-of-peers-skipped", run.PeersSkipped),
            ("took", run.Took)
        );
    }

    private AutoCompaction Compaction(Action<Revision, TimeSpan> onCompacted) =>
        new(node, services.Calls, options) { OnCompacted = onCompacted };
}
