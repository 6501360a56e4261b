using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Interop.Tests.EtcdCluster;
using static KvStore.Interop.Tests.TakeoverComparisonTests;

namespace KvStore.Interop.Tests;

/// <summary>
/// The slow cases of <see cref="TakeoverComparisonTests"/>, which wait for long election timeouts or for members that
/// never start.
/// </summary>
[Trait("Tier", "soak")]
public sealed class LongTakeoverComparisonTests
{
    private static bool IsLongRun => Environment.GetEnvironmentVariable("KVSTORE_TAKEOVERS") is not null;

    /// <summary>
    /// The member with a damaged database becomes leader, because the other members have a far longer election timeout.
    /// The test kills it while it writes a repaired store. After its restart, it must repeat the repair.
    /// </summary>
    [Fact]
    public async Task Leader_ThatDiffers_IsRepaired_AlsoAfterAKillDuringTheRepair()
    {
        Assert.SkipUnless(IsLongRun, "needs KVSTORE_TAKEOVERS");
        using var cluster = await StoppedAsync(behind: 0);
        using var disk = await HangingDisk.CreateAsync();
        await ChangeAsync(cluster, "m3", Value, "THE");
        foreach (var member in cluster.Members[..2])
            cluster.StartBeside(member, Checkout.Server, "--election-timeout=15000");
        disk.Hang(DiskCall.Sync, "snap/kvstore/db-2");
        var etcd = cluster.Members[2];
        using var killed = new ServerProcess(
            Checkout.Server,
            etcd.Name,
            etcd.ClientPort,
            etcd.PeerPort,
            etcd.Arguments,
            disk.Environment
        );
        killed.Start();
        await disk.UntilHeldAsync();
        killed.Process.Errors.Should().Contain("became leader");
        await killed.KillAsync();

        var odd = cluster.Start(2, Checkout.Server);
        await UntilLoggedAsync(odd, Compared);
        using var client = cluster.Client(user: null, odd);
        (await client.Kv.RangeAsync(Key)).Kvs.Single().Value.ToStringUtf8().Should().Be(Value);
        (await client.Maintenance.AlarmsAsync()).Alarms.Should().BeEmpty();
    }

    [Fact]
    public async Task TwoMembers_ThatDiffer_RaiseTheAlarm_IfTheThirdStaysAway()
    {
        Assert.SkipUnless(IsLongRun, "needs KVSTORE_TAKEOVERS");
        using var cluster = await StoppedAsync(behind: 0);
        await ChangeAsync(cluster, "m1", Value, "THE");
        await Task.WhenAll(
            Enumerable.Range(0, 2).Select(member => cluster.Start(member, Checkout.Server).UntilReadyAsync())
        );
        await UntilAsync(() => cluster.Members.Exists(Raised), () => cluster.Members[0].Process.Errors);

        cluster.Members.Should().NotContain(static member => Fetched(member));
        cluster
            .Members.Find(Raised)!
            .Process.Errors.AsSpan()
            .Count("different states")
            .Should()
            .Be(5, "the third had time to come");
    }

    [Fact]
    public async Task Members_WithoutAMajority_RaiseTheAlarm_AndReplaceNothing()
    {
        Assert.SkipUnless(IsLongRun, "needs KVSTORE_TAKEOVERS");
        using var cluster = await StoppedAsync(behind: 0);
        await ChangeAsync(cluster, "m1", Value, "THE");
        await ChangeAsync(cluster, "m2", Value, "ONE");
        await cluster.StartAllAsync(Checkout.Server);
        await UntilAsync(() => cluster.Members.Exists(Raised), () => cluster.Members[0].Process.Errors);

        using var client = cluster.Client(user: null, cluster.Members[2]);
        (await client.Maintenance.AlarmsAsync()).Alarms.Should().Equal(new AlarmMember { Alarm = AlarmType.Corrupt });
        cluster.Members.Should().NotContain(static member => Fetched(member));
    }
}
