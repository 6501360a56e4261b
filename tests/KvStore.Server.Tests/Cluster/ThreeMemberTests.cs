namespace KvStore.Server.Tests;

/// <summary>Shows that the program starts, speaks TLS, replicates and recovers.</summary>
[Trait("Tier", "e2e")]
public sealed class ThreeMemberTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    [Fact]
    public async Task Leader_KilledUnderLoad_Returns_AndNothingAcknowledgedIsLost()
    {
        using var cluster = await TlsCluster.StartWithCertificatesOfKvctlAsync();
        using var channel = cluster.Connect(cluster.Members);
        using var load = new PutLoad(channel, writers: 20, putsPerSecond: 400);
        load.Start();
        await load.UntilAcknowledgedAsync(300, Patience);

        var leader = await cluster.LeaderAsync();
        await leader.KillAsync();
        await load.UntilAcknowledgedAsync(300, Patience);
        leader.Start();
        await leader.UntilReadyAsync();

        await load.StopAsync();
        await cluster.AssertHoldsAsync(load.Acknowledged);
    }
}
