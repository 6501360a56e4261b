using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Shows that the program starts, speaks TLS, replicates and recovers.</summary>
[Trait("Tier", "e2e")]
public sealed class ThreeMemberTests
{
    [Fact]
    public async Task Leader_KilledUnderLoad_Returns_AndNothingAcknowledgedIsLost()
    {
        // kvctl makes the certificates, so that openssl is not needed. The members do not use these ports.
        using var folder = new TestFolder();
        var certificates = folder.Combine("certs");
        string[] members = ["m1=127.0.0.1:2379", "m2=127.0.0.1:2389", "m3=127.0.0.1:2399"];
        await Kvctl.Plain.SucceedAsync(["cluster", "create", "--dir", certificates, .. members]);
        using var cluster = await ProcessCluster.StartAsync(new() { HasTls = true, Certificates = certificates });
        using var channel = cluster.Connect(cluster.Members);
        using var load = new PutLoad(channel, writers: 20, putsPerSecond: 400);
        load.Start();
        await load.UntilAcknowledgedAsync(300, Timeouts.Longer);

        var leader = await cluster.LeaderAsync();
        await leader.KillAsync();
        await load.UntilAcknowledgedAsync(300, Timeouts.Longer);
        leader.Start();
        await leader.UntilReadyAsync();

        await load.StopAsync();
        await cluster.AssertHoldsAsync(load.Acknowledged);
    }
}
