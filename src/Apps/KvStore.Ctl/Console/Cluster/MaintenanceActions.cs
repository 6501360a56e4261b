using System.Net;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>The console's maintenance operations. <see cref="ConsoleApi"/> creates this only with `--write`.</summary>
internal sealed class MaintenanceActions(KvClient client, ClusterMonitor monitor)
{
    /// <summary>Disarms only the alarm that the operator was asked about, not one that was raised since.</summary>
    public async Task<JsonObject> DisarmAsync(ulong member, string name, CancellationToken cancellation)
    {
        var raised = await client.Maintenance.AlarmsAsync(cancellation);
        var alarm = raised.Alarms.FirstOrDefault(alarm =>
            alarm.MemberID == member && SimplePrinter.AlarmName(alarm.Alarm) == name
        ) ?? throw new ConsoleException(HttpStatusCode.Conflict, "this alarm is not raised");
        await client.Maintenance.DisarmAsync(alarm, cancellation);
        return [];
    }

    public async Task<JsonObject> CompactAsync(long revision, CancellationToken cancellation)
    {
        if (revision == 0)
            throw ConsoleRequest.Invalid("revision", "1 or more");
        await client.Kv.CompactAsync(new CompactionRequest { Revision = revision }, cancellation);
        return [];
    }

    public async Task<JsonObject> DefragmentAsync(ulong member, CancellationToken cancellation)
    {
        var members = await monitor.MembersAsync(cancellation);
        var endpoint = members.FirstOrDefault(state => state.Member.ID == member && state.Status is not null)?.Endpoint
            ?? throw new ConsoleException(HttpStatusCode.Conflict, $"member {member:x} is unknown or does not answer");
        using var direct = new KvClient(client.Options with { Endpoints = [endpoint] });
        await new LongCall(direct).RunAsync(DefragmentMemberAsync, cancellation);
        return [];

        async Task<DefragmentResponse> DefragmentMemberAsync(KvClient sender, CancellationToken ending)
        {
            // Behind a load balancer, a new connection may lead to another member.
            if ((await sender.Maintenance.StatusAsync(ending)).Header.MemberId != member)
                throw new ConsoleException(
                    HttpStatusCode.Conflict,
                    $"another member answers at {endpoint}; give the members' own addresses in --endpoints"
                );
            return await sender.Maintenance.DefragmentAsync(ending);
        }
    }
}
