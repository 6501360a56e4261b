using KvStore.Node;

namespace KvStore.Api;

/// <summary>
/// Says why this member completes no write, although it has a leader and no alarm, which etcd's checks already show.
/// The health checks and the status all ask here. It reads only memory, so it answers while a disk hangs. Any thread.
/// </summary>
internal sealed class WriteObstacles(IKvNode node, ApiOptions options)
{
    /// <summary>Null if nothing is in the way.</summary>
    public string? Current =>
        node.Status.Suspension?.Reason ?? node.Stall?.Text ?? (IsAuditStuck ? "the audit log cannot be written" : null);

    /// <summary>True if something is in the way, and another member may do better.</summary>
    public bool SendClientsAway =>
        IsAuditStuck || node.Status.Suspension is not null || node.Stall is { SendsClientsAway: true };

    private bool IsAuditStuck => options.Audit is { RefusesCalls: true };
}
