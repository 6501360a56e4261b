using KvStore.Api;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>
/// The metrics of a member that waits for the store of a peer. Such a member answers no gRPC call, so only this page
/// tells alerts and kvctl who it is, and why it neither votes nor serves.
/// </summary>
internal static class StorelessMetrics
{
    public static string Of(MemberId self)
    {
        var text = new PrometheusText();
        text.Only(MetricTable.ServerId, 1, PrometheusText.Label("server_id", self.ToString()));
        text.Only(MetricTable.BuildInfo, 1, PrometheusText.Label("release", HelpText.Release));
        text.Only(MetricTable.ServerHasLeader, 0);
        text.Only(MetricTable.StoreDamaged, 1);
        text.Only(MetricTable.WaitingForStore, 1);
        ProcessFacts.WriteTo(text);
        return text.ToString();
    }
}
