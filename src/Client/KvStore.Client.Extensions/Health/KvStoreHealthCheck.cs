using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace KvStore.Client.Extensions;

/// <summary>
/// The cluster is healthy if it answers a linearizable read, which needs a leader and a majority. It is degraded if an
/// alarm is raised, because then it refuses writes.
/// </summary>
internal sealed class KvStoreHealthCheck(IKvClient client) : IHealthCheck
{
    /// <summary>
    /// The key that `etcdctl endpoint health` reads. It does not have to exist, and the client needs no permission to
    /// read it.
    /// </summary>
    private const string Probe = "health";

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        try
        {
            await ReadAsync(cancellationToken).ConfigureAwait(false);
            var alarms = await AlarmsAsync(cancellationToken).ConfigureAwait(false);
            return alarms.Count == 0
                ? HealthCheckResult.Healthy()
                : HealthCheckResult.Degraded("alarms are raised: " + string.Join(", ", alarms));
        }
        catch (Exception failed) when (failed is GrpcException or OperationCanceledException)
        {
            return new HealthCheckResult(context.Registration.FailureStatus, failed.Message, failed);
        }
    }

    private async Task ReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            await client.Kv.GetAsync(Probe, cancellationToken: cancellationToken).ConfigureAwait(false);
        }
        catch (GrpcException refused) when (refused.Code == StatusCode.PermissionDenied)
        {
            // The cluster is healthy: it needs a leader and a majority even to answer "permission denied".
        }
    }

    // Returns no alarms for non-administrators, who may not list them.
    private async Task<List<string>> AlarmsAsync(CancellationToken cancellationToken)
    {
        try
        {
            var answer = await client.Maintenance.AlarmsAsync(cancellationToken).ConfigureAwait(false);
            return
            [
                .. answer
                    .Alarms.Where(static alarm => alarm.Alarm != AlarmType.None)
                    .Select(static alarm => $"{alarm.Alarm} on member {alarm.MemberID:x}"),
            ];
        }
        catch (GrpcException refused) when (refused.Code == StatusCode.PermissionDenied)
        {
            return [];
        }
    }
}
