using KvStore.Api;
using KvStore.Node;

namespace KvStore.Server;

/// <summary>Runs automatic compaction and compares the members' data.</summary>
internal sealed class PeriodicMaintenance(
    IKvNode node,
    EtcdServices services,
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
        jobs.Start("digest-check", services.Digests.RunAsync, stopping);
        jobs.Start("auto-compaction", services.AutoCompaction.RunAsync, stopping);
        if (settings.CheckInterval > TimeSpan.Zero)
            jobs.Start("corruption-check", CheckAllAsync, stopping);
        if (settings.CompactionCheckInterval > TimeSpan.Zero)
            jobs.Start("compaction-check", CheckCompactionsAsync, stopping);
    }

    private Task CheckAllAsync(CancellationToken stopping) =>
        _check.RunAsync(settings.CheckInterval, ofCompactions: false, stopping);

    private Task CheckCompactionsAsync(CancellationToken stopping) =>
        _check.RunAsync(settings.CompactionCheckInterval, ofCompactions: true, stopping);
}
