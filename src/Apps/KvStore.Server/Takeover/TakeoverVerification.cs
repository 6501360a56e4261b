using KvStore.EtcdFormat;
using KvStore.Node;

namespace KvStore.Server;

/// <summary>Runs the <see cref="TakeoverComparison"/>, and records on disk that the member passed.</summary>
internal sealed class TakeoverVerification
{
    private readonly ServerParts _parts;
    private readonly TakeoverComparison _comparison;

    /// <summary>Prepares the comparison, and starts answering the comparisons that other members run.</summary>
    public TakeoverVerification(ServerParts parts, RunningMember member)
    {
        _parts = parts;
        var services = member.Services;
        services.Comparison.Answers.IsCopy = () => TakeoverFiles.IsCopy(parts.Files, Directories);
        _comparison = new TakeoverComparison(
            member.Node,
            services.Comparison,
            () => RepairJob.Of(parts, member),
            parts.Logger
        );
        IsDue = TakeoverFiles.IsUncompared(parts.Files, Directories);
    }

    /// <summary>
    /// True if the member's data came from etcd, and no earlier start has confirmed that it matches the other members'
    /// data.
    /// </summary>
    public bool IsDue { get; }

    private NodeOptions Directories => NodeSetup.AsGiven(_parts.Options);

    /// <summary>
    /// Compares the members' data. If this member matches the majority, records that on disk; otherwise it may fetch
    /// another member's store to replace its own.
    /// </summary>
    /// <param name="ready">Completes when the member is ready. The comparison begins then.</param>
    /// <param name="wasRepaired">True if this process has replaced the member's store once already.</param>
    /// <param name="stopping">Ends the comparison.</param>
    /// <returns>A store that was fetched from another member to replace this member's, or null.</returns>
    public async Task<StoreFetch?> RunAsync(Task ready, bool wasRepaired, CancellationToken stopping)
    {
        await ready;
        stopping.ThrowIfCancellationRequested();
        var (isHealthy, repair) = await _comparison.RunAsync(wasRepaired, stopping);
        if (isHealthy)
            TakeoverFiles.MarkCompared(_parts.Files, Directories);
        Takeover.RecommendFinish(_parts.Options, _parts.Logger);
        return repair;
    }
}
