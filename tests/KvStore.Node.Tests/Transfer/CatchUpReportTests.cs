using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Node.Tests;

/// <summary>
/// Compares the catch-up reports of the leader and a lagging member with the real progress on a simulated link.
/// </summary>
public sealed class CatchUpReportTests
{
    private const int LinkRate = 100_000;

    [Theory]
    [InlineData(CatchUpStage.Snapshot)]
    [InlineData(CatchUpStage.Log)]
    public void Member_ThatIsBehind_IsForecastByBoth_UntilItHasCaughtUp(CatchUpStage stage)
    {
        var keys = 200;
        var valueBytes = 10_000;
        var scene = Behind(stage, keys, valueBytes, LinkRate);
        scene.Cluster.Run(TimeSpan.FromSeconds(8));
        var report = Report(scene.Leader);
        var at = scene.Cluster.World.Now;
        (report.Member, report.Stage, report.Problem).Should().Be((scene.Late.Id, stage, CatchUpProblem.None));
        report.EntriesLeft.Should().BeInRange(keys / 2, keys + 5);
        report.BytesPerSecond.Should().BeGreaterThan((long)(0.8 * scene.Link.BytesPerSecond));
        scene.Cluster.Until(() => scene.Late.Status.CatchingUp.Contains(report), "the same report on the member");

        scene.UntilCaughtUp();
        var took = scene.Cluster.World.Now - at;
        report.TimeLeft.Should().BeCloseTo(took, (took / 4) + TimeSpan.FromSeconds(1));
        var bytes =
            stage == CatchUpStage.Log
                ? keys * valueBytes
                : (long)scene.Late.Traced.Single(traced => traced.Kind == TraceKind.SnapshotReceiveFinished).B;
        (report.BytesDone + report.BytesLeft).Should().BeCloseTo(bytes, (ulong)bytes / 5);
        foreach (var member in new[] { scene.Leader, scene.Late })
            scene.Cluster.Until(() => member.Status.CatchUpReports is [{ Stage: CatchUpStage.Done }], "the end");
        scene.Cluster.Run(TimeSpan.FromSeconds(6));
        scene.Cluster.Members.SelectMany(static member => member.Status.CatchUpReports).Should().BeEmpty();
    }

    [Fact]
    public void Snapshot_OfTinyValues_IsEstimatedWithItsKeys()
    {
        var scene = Behind(CatchUpStage.Snapshot, keys: 300, valueBytes: 5, LinkRate);
        scene.Link.Drops = static (_, channel) => channel == PeerChannel.Snapshot;
        scene.Cluster.Run(TimeSpan.FromSeconds(3));
        var estimate = Report(scene.Leader).BytesLeft;
        scene.Link.Drops = static (_, _) => false;
        scene.UntilCaughtUp();
        var bytes = scene.Late.Traced.Single(static traced => traced.Kind == TraceKind.SnapshotReceiveFinished).B;
        estimate.Should().BeCloseTo((long)bytes, bytes / 4);
    }

    [Fact]
    public void Member_ThatIsDownOrKeepsUp_IsNeverReported()
    {
        var scene = new LateMember(LateMember.ShortLog);
        var other = scene.Cluster.Alive.Single(member => member != scene.Leader);
        KeepWriting(scene, bytesPerSecond: 1000);
        bool IsReported() => scene.Cluster.Alive.Any(static member => member.Status.CatchUpReports.Count > 0);
        scene.Cluster.World.RunUntil(IsReported, TimeSpan.FromSeconds(10)).Should().BeFalse();
        scene.Leader.Call((node, id) => node.TryAsk(id, new NodeRequest.TransferLeadership(other.Id)));
        scene.Cluster.World.RunUntil(IsReported, TimeSpan.FromSeconds(10)).Should().BeFalse();
        other.Status.IsLeader.Should().BeTrue();
    }

    [Theory]
    [InlineData(CatchUpStage.Snapshot)]
    [InlineData(CatchUpStage.Log)]
    public void Writes_FasterThanTheMemberReceives_AreTheProblem_UntilTheyEnd(CatchUpStage stage)
    {
        var scene = Behind(stage, keys: 200, valueBytes: 10_000, linkRate: LinkRate / 2);
        scene.Link.SlowOnlyTo = scene.Late.Id;
        var stop = KeepWriting(scene, bytesPerSecond: LinkRate);
        UntilProblem(scene, CatchUpProblem.TooSlow);
        Report(scene.Leader).TimeLeft.Should().BeNull();
        stop();
        UntilProblem(scene, CatchUpProblem.None);
    }

    [Fact]
    public void FullDisk_OfTheMember_IsTheProblem_ThroughAllAttempts()
    {
        var scene = Behind(CatchUpStage.Snapshot, keys: 50, valueBytes: 10_000, LinkRate);
        var writes = 0;
        var isFull = true;
        scene.Late.StoreOptions.BeforeCall = call =>
        {
            if (
                isFull
                && call == StoreCall.Write
                && scene.Count(TraceKind.SnapshotSendStarted) > 0
                && ++writes % 20 == 0
            )
                throw new StorageException(StorageFailure.NoSpace, "full");
        };
        UntilProblem(scene, CatchUpProblem.MemberDiskFull);
        scene
            .Cluster.World.RunUntil(
                () => Report(scene.Leader).Problem != CatchUpProblem.MemberDiskFull,
                TimeSpan.FromSeconds(15)
            )
            .Should()
            .BeFalse();
        isFull = false;
        UntilProblem(scene, CatchUpProblem.None);
        scene.UntilCaughtUp();
    }

    [Fact]
    public void FullDisk_OfTheLeader_IsTheProblem()
    {
        var scene = Behind(CatchUpStage.Snapshot, keys: 50, valueBytes: 100, LinkRate);
        scene.Leader.StoreOptions.BeforeCall = static call =>
        {
            if (call == StoreCall.Checkpoint)
                throw new StorageException(StorageFailure.NoSpace, "full");
        };
        UntilProblem(scene, CatchUpProblem.LeaderDiskFull);
    }

    [Fact]
    public void Link_ThatCarriesOnlyHeartbeats_IsTheProblem()
    {
        var scene = Behind(CatchUpStage.Log, keys: 50, valueBytes: 100, LinkRate);
        scene.Link.Drops = (to, channel) => to == scene.Late.Id && channel != PeerChannel.Control;
        UntilProblem(scene, CatchUpProblem.NoProgress);
    }

    [Fact]
    public void Member_ThatStopsMidway_IsAProblem_AndThenOnlyDown()
    {
        var scene = Behind(CatchUpStage.Log, keys: 200, valueBytes: 10_000, LinkRate);
        scene.Cluster.Run(TimeSpan.FromSeconds(3));
        scene.Late.Kill();
        scene.Cluster.Until(() => Report(scene.Leader).Problem == CatchUpProblem.NoAnswer, "the problem");
        scene.Cluster.Until(() => scene.Leader.Status.CatchUpReports.Count == 0, "the end of the reports");
    }

    [Fact]
    public void Report_HasAllFacts()
    {
        var facts = new CatchUp(new MemberId(0xAB), CatchUpStage.Snapshot)
        {
            BytesDone = 120_000_000,
            BytesLeft = 1_900_000_000,
            EntriesLeft = 1234,
            BytesPerSecond = 20_000_000,
            TimeLeft = TimeSpan.FromSeconds(95),
        };
        var sound = CatchUpLine.ReportOf(facts);
        var blocked = CatchUpLine.ReportOf(facts with { Problem = CatchUpProblem.TooSlow });
        sound.Progress.Should().Be("snapshot 120.0 MB of about 2.02 GB at 20.0 MB/s; 1234 entries behind; 95 s left");
        blocked
            .Text.Should()
            .StartWith(
                "cannot catch up (snapshot 120.0 MB of about 2.02 GB at 20.0 MB/s; 1234 entries behind): clients write as fast"
            );
        (sound.Problem, blocked.Problem).Should().Be(("", "too-slow"));
        Enum.GetValues<CatchUpProblem>()
            .Select(static problem => problem.Name() + problem.Text())
            .Should()
            .OnlyHaveUniqueItems();
    }

    [Fact]
    public void LogSizes_OfALongLogWithChangingEntries_AreNearlyExact()
    {
        var sizes = new LogSizes();
        var data = new byte[100_000];
        for (var index = 1001UL; index <= 41_000; index++)
            sizes.OnCommitted(
                [
                    new LogEntry(
                        new Term(1),
                        new LogIndex(index),
                        LogEntryKind.Command,
                        data.AsMemory(0, index <= 21_000 ? 100_000 : 1000)
                    ),
                ],
                new LogIndex(1)
            );
        foreach (
            var (index, bytes) in new[]
            {
                (41_000UL, 0L),
                (31_000UL, 10_000_000L),
                (11_000UL, 1_020_000_000L),
                (0UL, 2_070_500_000L),
            }
        )
            sizes.BytesAfter(new LogIndex(index)).Should().BeCloseTo(bytes, (ulong)bytes / 100);
    }

    private static LateMember Behind(CatchUpStage stage, int keys, int valueBytes, int linkRate)
    {
        // Keep the leader's append messages small, so that heartbeats do not wait long behind them.
        var scene = new LateMember(options =>
            (stage == CatchUpStage.Log ? options : LateMember.ShortLog(options)) with
            {
                InflightBytesMax = 20_000,
                LogChunkEntriesMax = 1,
            }
        );
        scene.Write(keys, () => scene.Noise(valueBytes));
        scene.Link.BytesPerSecond = linkRate;
        scene.Late.Start();
        return scene;
    }

    private static Action KeepWriting(LateMember scene, int bytesPerSecond)
    {
        var isOn = true;
        void Write()
        {
            scene.Leader.Put("busy", scene.Noise(bytesPerSecond / 10));
            if (isOn)
                scene.Leader.Process.After(TimeSpan.FromMilliseconds(100), Write);
        }

        Write();
        return () => isOn = false;
    }

    private static void UntilProblem(LateMember scene, CatchUpProblem problem) =>
        scene.Cluster.Until(
            () =>
                new[] { scene.Leader, scene.Late }.All(member =>
                    member.Status.CatchUpReports is [var report] && report.Problem == problem
                ),
            $"{problem} on both"
        );

    private static CatchUp Report(TestMember member) => member.Status.CatchingUp.Single();
}
