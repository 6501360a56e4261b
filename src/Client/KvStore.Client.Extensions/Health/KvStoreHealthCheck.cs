using System.Globalization;
using System.Text.RegularExpressions;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace KvStore.Client.Extensions;

/// <summary>
/// The cluster is healthy if it answers a linearizable read, which needs a leader and a majority. It is degraded if an
/// alarm is raised, because then it refuses writes.
/// </summary>
internal sealed partial class KvStoreHealthCheck(IKvClient client) : IHealthCheck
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

    // Takes the alarms from a member's status, because each listing of alarms is an entry in the replicated log. etcd
    // shows the status only to administrators.
    private async Task<List<string>> AlarmsAsync(CancellationToken cancellationToken)
    {
        try
        {
            var status = await client.Maintenance.StatusAsync(cancellationToken).ConfigureAwait(false);
            var alarms = status.Errors.Select(static error => AlarmText().Match(error));
            return [.. alarms.Where(static alarm => alarm.Success).Select(Describe)];
        }
        catch (GrpcException refused) when (refused.Code == StatusCode.PermissionDenied)
        {
            return [];
        }
    }

    private static string Describe(Match alarm)
    {
        var name = alarm.Groups["name"].Value;
        var shown = Enum.TryParse<AlarmType>(name, ignoreCase: true, out var type) ? type.ToString() : name;
        // The text leaves out a member ID of 0.
        var member = ulong.TryParse(alarm.Groups["member"].Value, CultureInfo.InvariantCulture, out var id) ? id : 0;
        return $"{shown} on member {member:x}";
    }

    [GeneratedRegex(@"^(memberID:(?<member>[0-9]+)\s+)?alarm:(?<name>\w+)")]
    private static partial Regex AlarmText();
}
