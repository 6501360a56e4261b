using KvStore.Primitives;

namespace KvStore.Node.Tests;

public sealed class WriteWindowTests
{
    private const int SmallBytes = 200;
    private const int Members = 3;

    /// <summary>The timeout of etcdctl, and of Kubernetes' leader elections.</summary>
    private const int TimeoutMillis = 5000;

    private ModelledLog _log = new(Members);

    [Fact]
    public void Window_IsTheFloor_PlusTheRecentRateForASixthOfTheWait()
    {
        var window = new WriteWindow(floorBytes: 3000, bytesMax: 50_000) { Voters = 3 };
        var second = TimeSpan.FromSeconds(1);
        Instant now = default;

        window.OnApplied(cost: 60_000, now);

        window.BytesAt(now, wait: TimeSpan.Zero).Should().Be(1000);
        window.BytesAt(now, wait: second).Should().Be(11_000);
        window.BytesAt(now + second, wait: second).Should().Be(1000 + (long)(10_000 / Math.E));
        window.BytesAt(now, wait: 6 * second).Should().Be(50_000);
    }

    [Fact]
    public void Window_OpensOnlyAsFarAsTheApplyLaneIsIdle()
    {
        var window = new WriteWindow(floorBytes: 1000, bytesMax: 50_000);
        window.OnApplied(cost: 60_000, now: default);
        long BytesAfter(params bool[] applying)
        {
            for (var tick = 0; tick < 100; tick++)
                window.OnTick(applying[tick % applying.Length]);
            return window.BytesAt(now: default, wait: TimeSpan.FromSeconds(1));
        }

        BytesAfter(true).Should().BeInRange(1000, 1100);
        BytesAfter(true, false).Should().BeInRange(5800, 6200);
        BytesAfter(false).Should().BeInRange(10_900, 11_000);
    }

    [Theory]
    [InlineData(20, 0, 2, 10_000, 1)]
    [InlineData(20, 0, 2, 10_000, 3)]
    [InlineData(5, 0, 2, SmallBytes, 3)]
    [InlineData(2, 0, 2, 10_000, 3)]
    [InlineData(2, 0, 2, 10_000, 5)]
    [InlineData(2, 0, 2, 200_000, 1)]
    [InlineData(2, 0, 2, 200_000, 3)]
    [InlineData(2, 0, 2, 1_000_000, 1)]
    [InlineData(4, 0, 2, 1_000_000, 3)]
    [InlineData(0.3, 0, 2, 1000, 1)]
    [InlineData(20, 100, 2, 10_000, 3)]
    [InlineData(20, 0, 100, 10_000, 3)]
    public void Flood_KeepsTheLogBusy_AndFailsNoQuietCall(
        double megabytesPerSecond,
        int distanceMillis,
        int syncMillis,
        int valueBytes,
        int floodedMembers
    )
    {
        _log = new ModelledLog(Math.Max(Members, floodedMembers))
        {
            MegabytesPerSecond = megabytesPerSecond,
            DistanceMillis = distanceMillis,
            SyncMillis = syncMillis,
        };
        ModelledClient[] quiet = [AddQuiet(member: 0), AddQuiet(member: 2)];
        _log.Run(seconds: 2);
        var flooders = Enumerable.Range(0, floodedMembers).Select(member => AddFlooder(member, valueBytes)).ToList();

        _log.Run(seconds: 30);

        ShouldBeServedInTime(quiet);
        flooders.Sum(static client => client.DoneMegabytes).Should().BeGreaterThan(0.8 * 30 * megabytesPerSecond);
    }

    /// <summary>
    /// A disk with low bandwidth completes large batches after long pauses, as does a follower behind a slow link.
    /// </summary>
    [Theory]
    [InlineData(0.5, 50_000, 512 << 10)]
    [InlineData(2, 10_000, WriteWindow.FloorBytesDefault)]
    [InlineData(30, 10_000, WriteWindow.FloorBytesDefault)]
    public void Flood_OnANarrowDisk_FailsNoQuietCall(double megabytesPerSecond, int valueBytes, long floorBytes)
    {
        _log = new ModelledLog(Members, floorBytes)
        {
            MegabytesPerSecond = 1000,
            DiskMegabytesPerSecond = megabytesPerSecond,
        };
        var quiet = AddQuiet(member: 0);
        AddFlooder(member: 0, valueBytes);

        _log.Run(seconds: 30);

        ShouldBeServedInTime(quiet);
    }

    [Fact]
    public void SteadyClients_WhoseRoundTripRises_NeverWait()
    {
        _log.DistanceMillis = 20;
        _log.Add(new ModelledClient(member: 0, valueBytes: 30_000) { CallsPerSecond = 60 });
        _log.Run(seconds: 2);
        var client = _log.Add(new ModelledClient(member: 1, valueBytes: 30_000) { CallsPerSecond = 60 });
        _log.Run(seconds: 4);
        _log.DistanceMillis = 200;

        _log.Run(seconds: 22);

        client.LatencyMillis.Max().Should().BeLessThan(210);
    }

    [Theory]
    [InlineData(800, 0, 700, SmallBytes)]
    [InlineData(400, 0, 140, 10_000)]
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
            .Range(0, Members)
            .Select(member => _log.Add(new ModelledClient(member, valueBytes) { CallsPerSecond = callsPerSecond }))
            .ToList();
        _log.Run(seconds: 2);
        _log.SyncMillis = syncMillis;
        _log.DistanceMillis = distanceMillis;

        _log.Run(seconds: 20);

        ShouldBeServedInTime(clients);
    }

    [Theory]
    [InlineData(2, 100, 300, 150)]
    [InlineData(2, 200, 100, 300)]
    [InlineData(100, 0, 100, 300)]
    [InlineData(400, 0, 300, 150)]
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

        ShouldBeServedInTime(client);
    }

    [Theory]
    [InlineData(400, 2, 2)]
    [InlineData(200, 250, 3)]
    public void Client_WithAShortDeadline_BesideALoadAboveTheFloor_MeetsIt(
        int distanceMillis,
        int syncMillis,
        int seconds
    )
    {
        _log = new ModelledLog(members: 5)
        {
            MegabytesPerSecond = 100,
            DistanceMillis = distanceMillis,
            SyncMillis = syncMillis,
        };
        var timeout = TimeSpan.FromSeconds(seconds);
        AddSteady(member: 0, callsPerSecond: 200);
        var hurried = _log.Add(
            new ModelledClient(member: 0, valueBytes: 10_000) { CallsPerSecond = 200, Timeout = timeout }
        );

        _log.Run(seconds: 30);

        hurried.Refused.Should().Be(0);
        hurried.LatencyMillis.Max().Should().BeLessThan(timeout.TotalMilliseconds);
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

        ShouldBeServedInTime(client);
    }

    [Theory]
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

        ShouldBeServedInTime(clients);
    }

    /// <summary>The large batches all meet the slow sync here, as they would on a narrow disk.</summary>
    [Fact]
    public void BusyMember_WhoseEverySecondSyncIsSlow_KeepsUp()
    {
        _log.MegabytesPerSecond = 100;
        var client = AddSteady(member: 0, callsPerSecond: 400);
        _log.Run(seconds: 2);
        var syncs = 0;

        _log.NextSyncMillis = () => syncs++ % 2 == 0 ? 600 : 2;
        _log.Run(seconds: 60);

        ShouldBeServedInTime(client);
    }

    [Theory]
    [InlineData(4000, SmallBytes)]
    [InlineData(4, 1_000_000)]
    public void FirstWritesOfAMember_OnASlowDisk_EndWithinFiveSeconds(int callers, int valueBytes)
    {
        _log.MegabytesPerSecond = 100;
        _log.SyncMillis = 800;
        var client = _log.Add(new ModelledClient(member: 0, valueBytes) { Callers = callers });

        _log.Run(seconds: 20);

        ShouldBeServedInTime(client);
    }

    /// <summary>These loads are far above the default floor, with which their writes wait for up to 8 s.</summary>
    [Theory]
    [InlineData(new[] { 2, 800 }, new[] { 420 }, 0)]
    [InlineData(new[] { 800 }, new[] { 140, 140, 140 }, 0)]
    [InlineData(new[] { 800 }, new[] { 100, 300 }, 0)]
    [InlineData(new[] { 800 }, new int[0], 16)]
    public void BusyCluster_OnTheSlowestDisks_RefusesNothing_AndWithAHighFloorAddsNoWait(
        int[] syncMillis,
        int[] callsPerSecond,
        int bulkCallers
    )
    {
        List<ModelledClient> Run(long floorBytes)
        {
            var random = new Prng(1);
            _log = new ModelledLog(Members, floorBytes)
            {
                MegabytesPerSecond = 100,
                NextSyncMillis = () => syncMillis[random.Below(syncMillis.Length)],
            };
            var clients = callsPerSecond.Select((rate, member) => AddSteady(member, rate)).ToList();
            clients.Add(_log.Add(new ModelledClient(member: 0, valueBytes: 1_000_000) { Callers = bulkCallers }));
            _log.Run(seconds: 90);
            return clients;
        }

        Run(WriteWindow.FloorBytesDefault).Sum(static client => client.Refused).Should().Be(0);
        var latencies = Run(floorBytes: long.MaxValue).SelectMany(static client => client.LatencyMillis);
        latencies.Max().Should().BeLessThan(1700, "a write waits for the sync in progress and for its own");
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
        var flooder = AddFlooder(member: 0, 10_000_000);

        _log.Run(seconds: 10);

        flooder.LatencyMillis.Should().HaveCount(20);
        quiet.LatencyMillis.Max().Should().BeInRange(400, 1000, "a write that is due may go between two quiet writes");
    }

    private static void ShouldBeServedInTime(params IEnumerable<ModelledClient> clients)
    {
        foreach (var client in clients)
        {
            client.Refused.Should().Be(0);
            client.LatencyMillis.Max().Should().BeLessThan(TimeoutMillis);
        }
    }

    private ModelledClient AddQuiet(int member) =>
        _log.Add(new ModelledClient(member, SmallBytes) { CallsPerSecond = 20 });

    private ModelledClient AddSteady(int member, int callsPerSecond) =>
        _log.Add(new ModelledClient(member, valueBytes: 10_000) { CallsPerSecond = callsPerSecond });

    private ModelledClient AddFlooder(int member, int valueBytes) =>
        _log.Add(new ModelledClient(member, valueBytes) { Callers = 4000 });
}
