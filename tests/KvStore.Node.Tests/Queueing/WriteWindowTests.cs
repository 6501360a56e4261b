using KvStore.Primitives;

namespace KvStore.Node.Tests;

public sealed class WriteWindowTests
{
    private const int SmallBytes = 200;

    private ModelledLog _log = new(windowBytesMax: 32 << 20);

    [Theory]
    [InlineData(20, 0, 2, 10_000, 1, 100)]
    [InlineData(20, 0, 2, 10_000, 3, 100)]
    [InlineData(5, 0, 2, SmallBytes, 3, 300)]
    [InlineData(2, 0, 2, 200_000, 1, 1000)]
    [InlineData(2, 0, 2, 200_000, 3, 2500)]
    [InlineData(2, 0, 2, 1_000_000, 1, 4000)]
    [InlineData(0.3, 0, 2, 1000, 1, 3000)]
    [InlineData(20, 100, 2, 10_000, 3, 600)]
    [InlineData(20, 0, 100, 10_000, 3, 900)]
    public void Flood_KeepsTheLogBusyAndShort(
        double megabytesPerSecond,
        int distanceMillis,
        int syncMillis,
        int valueBytes,
        int floodedMembers,
        int quietMillisMax
    )
    {
        _log.MegabytesPerSecond = megabytesPerSecond;
        _log.DistanceMillis = distanceMillis;
        _log.SyncMillis = syncMillis;
        ModelledClient[] quiet = [AddQuiet(member: 0), AddQuiet(member: 2)];
        _log.Run(seconds: 2);
        var flooders = Enumerable.Range(0, floodedMembers).Select(member => AddFlooder(member, valueBytes)).ToList();

        _log.Run(seconds: 30);

        quiet.Max(static client => client.LatencyMillis.Max()).Should().BeLessThan(quietMillisMax);
        flooders.Sum(static client => client.DoneMegabytes).Should().BeGreaterThan(0.8 * 30 * megabytesPerSecond);
    }

    /// <summary>
    /// A disk with low bandwidth completes large batches after long pauses, as does a follower behind a slow link.
    /// </summary>
    [Theory]
    [InlineData(0.5, 50_000, 2000)]
    [InlineData(2, 10_000, 500)]
    [InlineData(30, 10_000, 100)]
    public void NarrowDisk_IsNotTakenForASlowSync(double megabytesPerSecond, int valueBytes, int quietMillisMax)
    {
        _log.MegabytesPerSecond = 1000;
        _log.DiskMegabytesPerSecond = megabytesPerSecond;
        var quiet = AddQuiet(member: 0);
        AddFlooder(member: 0, valueBytes);

        _log.Run(seconds: 30);

        quiet.LatencyMillis.Max().Should().BeLessThan(quietMillisMax);
    }

    [Theory]
    [InlineData(0, 10_000)]
    [InlineData(1, 10_000)]
    [InlineData(1, 1000)]
    [InlineData(1, 100_000)]
    public void SecondFlooder_AtAnyMember_GetsAShareWithinAFactorOfTwo(int member, int valueBytes)
    {
        var first = AddFlooder(member: 0, valueBytes: 10_000);
        _log.Run(seconds: 3);
        var second = AddFlooder(member, valueBytes);
        _log.Run(seconds: 2);

        _log.Run(seconds: 5);

        (second.DoneMegabytes / first.DoneMegabytes).Should().BeInRange(0.5, 2);
    }

    /// <summary>
    /// Without throttling, a write would take the network delay plus two disk syncs. The test allows three times the
    /// sum of one delay and one sync.
    /// </summary>
    [Theory]
    [InlineData(800, 0, 700, SmallBytes)]
    [InlineData(800, 0, 140, 10_000)]
    [InlineData(800, 0, 1, 1_000_000)]
    [InlineData(1500, 0, 100, SmallBytes)]
    [InlineData(100, 0, 500, 10_000)]
    [InlineData(2, 200, 500, 10_000)]
    public void BusyCluster_WhoseCommitsBecomeSlow_KeepsUp(
        int syncMillis,
        int distanceMillis,
        int callsPerSecond,
        int valueBytes
    )
    {
        _log.MegabytesPerSecond = 100;
        var clients = Enumerable
            .Range(0, ModelledLog.Members)
            .Select(member => _log.Add(new ModelledClient(member, valueBytes) { CallsPerSecond = callsPerSecond }))
            .ToList();
        _log.Run(seconds: 2);
        _log.SyncMillis = syncMillis;
        _log.DistanceMillis = distanceMillis;

        _log.Run(seconds: 20);

        clients
            .Max(static client => client.LatencyMillis.Max())
            .Should()
            .BeLessThan(3 * (syncMillis + distanceMillis) + 50);
    }

    /// <summary>The first member's clients keep the log in use, so the second cannot measure a commit.</summary>
    [Theory]
    [InlineData(2, 100, 300, 150)]
    [InlineData(2, 200, 100, 300)]
    [InlineData(100, 0, 100, 300)]
    [InlineData(400, 0, 300, 150)]
    [InlineData(800, 0, 100, 300)]
    public void BusyCluster_WithSlowCommits_ServesNewClientsAtAnotherMember(
        int syncMillis,
        int distanceMillis,
        int firstCallsPerSecond,
        int newCallsPerSecond
    )
    {
        _log.SyncMillis = syncMillis;
        _log.DistanceMillis = distanceMillis;
        AddSteady(member: 0, firstCallsPerSecond);
        _log.Run(seconds: 10);
        var client = AddSteady(member: 1, newCallsPerSecond);

        _log.Run(seconds: 30);

        client.LatencyMillis.Max().Should().BeLessThan(6 * (syncMillis + distanceMillis));
    }

    [Fact]
    public void QuietMember_ThatMissedTheSlowingOfCommits_ServesNewClients()
    {
        AddSteady(member: 1, callsPerSecond: 1);
        _log.DistanceMillis = 20;
        _log.Run(seconds: 2.1);
        _log.DistanceMillis = 200;
        AddSteady(member: 0, callsPerSecond: 300);
        _log.Run(seconds: 40);
        var client = AddSteady(member: 1, callsPerSecond: 200);

        _log.Run(seconds: 30);

        client.LatencyMillis.Max().Should().BeLessThan(1000);
    }

    [Theory]
    [InlineData(1, new[] { 2, 800 })]
    [InlineData(3, new[] { 2, 400 })]
    [InlineData(3, new[] { 2, 2, 2, 2, 800 })]
    [InlineData(3, new[] { 20, 100, 200, 400, 600, 800 })]
    public void BusyCluster_OnErraticDisks_KeepsUp(int usedMembers, int[] syncMillis)
    {
        _log.MegabytesPerSecond = 100;
        var clients = Enumerable.Range(0, usedMembers).Select(member => AddSteady(member, 420 / usedMembers)).ToList();
        _log.Run(seconds: 2);
        var random = new Prng(1);
        _log.NextSyncMillis = () => syncMillis[random.Below((ulong)syncMillis.Length)];

        _log.Run(seconds: 90);

        clients
            .Max(static client => client.LatencyMillis.Max())
            .Should()
            .BeLessThan(6500, "a write is refused after that time");
    }

    /// <summary>The large batches all meet the slow sync here, as they would on a narrow disk.</summary>
    [Fact]
    public void BusyMember_WhoseEverySecondSyncIsSlow_KeepsUp_AndForgetsThatLater()
    {
        _log.MegabytesPerSecond = 100;
        var client = AddSteady(member: 0, callsPerSecond: 400);
        _log.Run(seconds: 2);
        var syncs = 0;

        _log.NextSyncMillis = () => syncs++ % 2 == 0 ? 600 : 2;
        _log.Run(seconds: 60);
        client.LatencyMillis.Max().Should().BeLessThan(3000);

        _log.NextSyncMillis = null;
        _log.Run(seconds: 40);
        AddFlooder(member: 0, valueBytes: 10_000);
        _log.Run(seconds: 5);
        client.LatencyMillis.Max().Should().BeLessThan(100);
    }

    [Fact]
    public void Window_WithRecurringPausesInAHeavyFlood_StaysSmall()
    {
        var quiet = AddQuiet(member: 0);
        AddFlooder(member: 0, valueBytes: 10_000);
        _log.Run(seconds: 5);
        var syncs = 0;
        _log.NextSyncMillis = () => ++syncs % 500 == 0 ? 400 : 2;

        _log.Run(seconds: 20);

        quiet.LatencyMillis.Max().Should().BeLessThan(500);
    }

    [Theory]
    [InlineData(10_000, 1500)]
    [InlineData(200_000, 3000)]
    public void FloodedMembers_OnANarrowLink_DoNotOutbidEachOther(int valueBytes, int quietMillisMax)
    {
        _log.MegabytesPerSecond = 2;
        var quiet = Enumerable.Range(0, ModelledLog.Members).Select(AddQuiet).ToList();
        for (var member = 0; member < ModelledLog.Members; member++)
        {
            AddFlooder(member, valueBytes);

            _log.Run(seconds: 200);

            quiet.Max(static client => client.LatencyMillis.Max()).Should().BeLessThan(quietMillisMax);
        }
    }

    [Theory]
    [InlineData(4000, SmallBytes)]
    [InlineData(16, 1_000_000)]
    public void FirstWritesOfAMember_OnASlowDisk_EndWithinFiveSeconds(int callers, int valueBytes)
    {
        _log.MegabytesPerSecond = 100;
        _log.SyncMillis = 800;
        var client = _log.Add(new ModelledClient(member: 0, valueBytes) { Callers = callers });

        _log.Run(seconds: 20);

        client.LatencyMillis.Max().Should().BeLessThan(5000);
    }

    [Theory]
    [InlineData(300)]
    [InlineData(3000)]
    public void Window_AfterAStallInAFlood_IsSmallAtOnce(int stallMillis)
    {
        var quiet = AddQuiet(member: 0);
        AddFlooder(member: 0, valueBytes: 10_000);
        _log.Run(seconds: 2);
        _log.SyncMillis = stallMillis;
        _log.Run(seconds: stallMillis / 1000.0);
        _log.SyncMillis = 2;
        _log.Run(seconds: 0.2);

        _log.Run(seconds: 5);

        quiet.LatencyMillis.Max().Should().BeLessThan(100);
    }

    /// <summary>
    /// The window opens during the pauses, so no later write is quick. With the smaller window, none is late either.
    /// </summary>
    [Theory]
    [InlineData(12 << 20)]
    [InlineData(32 << 20)]
    public void Window_AfterSeveralPausesInAFlood_ShrinksWithinSeconds(long windowBytesMax)
    {
        _log = new ModelledLog(windowBytesMax) { MegabytesPerSecond = 8 };
        var quiet = AddQuiet(member: 0);
        AddFlooder(member: 0, valueBytes: 10_000);
        _log.Run(seconds: 30);
        _log.SyncMillis = 400;
        _log.Run(seconds: 3);
        _log.SyncMillis = 200;
        _log.Run(seconds: 1);
        _log.SyncMillis = 2;
        _log.Run(seconds: 15);
        quiet.LatencyMillis.Max().Should().BeGreaterThan(1400, "the window has opened");

        _log.Run(seconds: 5);

        quiet.LatencyMillis.Max().Should().BeLessThan(700);
    }

    [Fact]
    public void Window_InALastingFlood_FollowsTheDiskInBothDirections()
    {
        var quiet = AddQuiet(member: 0);
        var flooders = Enumerable.Range(0, ModelledLog.Members).Select(member => AddFlooder(member, 10_000)).ToList();
        _log.Run(seconds: 2);

        _log.SyncMillis = 100;
        _log.Run(seconds: 5);
        _log.Run(seconds: 5);
        flooders.Sum(static client => client.DoneMegabytes).Should().BeGreaterThan(0.9 * 5 * _log.MegabytesPerSecond);

        _log.SyncMillis = 2;
        _log.Run(seconds: 30);
        _log.Run(seconds: 5);
        quiet.LatencyMillis.Max().Should().BeLessThan(100);
    }

    [Fact]
    public void BacklogOfTheStore_SlowsOnlyTheFlooder_AndOnlyWhileItLasts()
    {
        var quiet = AddQuiet(member: 0);
        var flooder = AddFlooder(member: 0, 10_000);

        _log.StoreBytesPerSecondMax = 4_000_000;
        _log.Run(seconds: 10);
        flooder.DoneMegabytes.Should().BeApproximately(40, 1);
        quiet.LatencyMillis.Max().Should().BeLessThan(100);

        _log.StoreBytesPerSecondMax = null;
        _log.Run(seconds: 2);
        flooder.DoneMegabytes.Should().BeGreaterThan(0.9 * 2 * _log.MegabytesPerSecond);
    }

    [Fact]
    public void BacklogOfTheStore_WithACostlyWrite_DelaysTheNextByHalfASecondAtMost()
    {
        _log.MegabytesPerSecond = 1000;
        _log.StoreBytesPerSecondMax = 2_000_000;
        var quiet = AddQuiet(member: 0);
        AddFlooder(member: 0, 10_000_000);

        _log.Run(seconds: 10);

        quiet.LatencyMillis.Max().Should().BeInRange(400, 600);
    }

    private ModelledClient AddQuiet(int member) =>
        _log.Add(new ModelledClient(member, SmallBytes) { CallsPerSecond = 20 });

    private ModelledClient AddSteady(int member, int callsPerSecond) =>
        _log.Add(new ModelledClient(member, valueBytes: 10_000) { CallsPerSecond = callsPerSecond });

    private ModelledClient AddFlooder(int member, int valueBytes) =>
        _log.Add(new ModelledClient(member, valueBytes) { Callers = 4000 });
}
