using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// Tests snapshot transfers on a link that is slow or breaks, and between members of two releases (ADR 0062).
/// </summary>
public sealed class SnapshotLinkTests
{
    private const int PartKindAt = 25;
    private const byte PlainChunkKind = 2;

    private static readonly string _text = string.Concat(Enumerable.Repeat("apiVersion: v1, kind: Pod; ", 400));

    [Fact]
    public void Snapshot_OfText_IsCompressed()
    {
        var scene = new LateMember(LateMember.ShortLog);
        scene.Write(100, () => _text);
        scene.Late.Start();
        scene.UntilCaughtUp();
        scene.Link.SnapshotBytes.Should().BeInRange(1, 100 * _text.Length / 10);
    }

    /// <summary>
    /// The link carries the compressed chunks at once, but the same records in plain ones only slowly.
    /// </summary>
    [Fact]
    public void TrialOfPlainChunks_OnASlowLink_DoesNotDelayWrites()
    {
        var scene = new LateMember(static options => LateMember.ShortLog(options) with { SnapshotWindowChunks = 2 });
        scene.Write(20, () => "v");
        scene.Write(600, () => string.Concat(Enumerable.Repeat(scene.Noise(1000), 100)));
        scene.Link.BytesPerSecond = 600_000;
        scene.Late.Start();
        scene.UntilSent(1);

        var longest = LongestWriteDuringTheSnapshot(scene);

        longest.Should().BeLessThan(TimeSpan.FromMilliseconds(200));
        var kinds = scene.Link.Sent.Where(static sent => sent.Channel == PeerChannel.Snapshot);
        kinds.Should().Contain(sent => sent.Frame.Length > 1000 && sent.Frame.ToArray()[PartKindAt] == PlainChunkKind);
        scene.Link.SnapshotBytes.Should().BeLessThan(2_000_000);
    }

    /// <summary>
    /// A whole window of chunks is on its way when a trial begins, and says nothing about that trial.
    /// </summary>
    [Theory]
    [InlineData(200)]
    [InlineData(300)]
    public void Snapshot_OnALongSlowLink_StaysCompressed(int delayMillis)
    {
        const int StoreBytes = 60_000_000;
        var scene = new LateMember(LateMember.ShortLog);
        scene.Write(20, () => "v");
        scene.Write(StoreBytes / 100_000, () => string.Concat(Enumerable.Repeat(scene.Noise(10_000), 10)));
        scene.Link.SlowOnlyTo = scene.Late.Id;
        scene.Link.BytesPerSecond = 3_000_000;
        scene.Link.Delay = TimeSpan.FromMilliseconds(delayMillis);

        scene.Late.Start();
        scene.UntilCaughtUp();

        scene.Link.SnapshotBytes.Should().BeLessThan(StoreBytes / 7, "the values compress to a twelfth");
    }

    [Theory]
    [InlineData(3)]
    [InlineData(240)]
    public void Connection_BrokenMidway_TheSnapshotContinues(int seconds)
    {
        var scene = Midway();
        scene.Cluster.Isolate(scene.Late);
        scene.Cluster.Run(TimeSpan.FromSeconds(seconds));
        var before = scene.Link.SnapshotBytes;
        scene.Cluster.Network.Heal();
        scene.UntilCaughtUp();
        scene.Count(TraceKind.SnapshotSendStarted).Should().Be(1);
        (scene.Link.SnapshotBytes - before).Should().BeLessThan(600_000, "400 kB of more than 800 kB had been sent");
    }

    [Fact]
    public void Connection_BrokenForGood_BothSidesGiveUp()
    {
        var scene = Midway();
        scene.Cluster.Isolate(scene.Late);
        scene.Cluster.Run(TimeSpan.FromMinutes(5.5));
        scene
            .Leader.Traced.Should()
            .ContainSingle(traced => traced.Kind == TraceKind.SnapshotSendFinished)
            .Which.Detail.Should()
            .Contain("does not answer");
        scene
            .Late.Traced.Should()
            .ContainSingle(traced => traced.Kind == TraceKind.SnapshotReceiveFinished)
            .Which.Detail.Should()
            .Be("stalled");
    }

    [Fact]
    public void StalledSnapshot_IsEvictedForAnotherMember()
    {
        var scene = new LateMember(options => LateMember.ShortLog(options) with { SnapshotSendsMax = 1 }, members: 5);
        var other = scene.Cluster.Alive.First(member => member != scene.Leader);
        other.Kill();
        StartUntilMidway(scene);
        scene.Late.Kill();
        other.Start();
        scene.Cluster.UntilConverged();
        other.Get("k7").Should().Be(scene.Leader.Get("k7"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void SlowSnapshot_ForANonVoter_IsEvictedForAVoter(bool isReadReplica)
    {
        var (scene, far) = WhileASlowSnapshotIsSent(isReadReplica);
        scene.Late.Start();
        scene.Cluster.Run(TimeSpan.FromSeconds(5));
        scene.Late.Status.AppliedIndex.Should().Be(scene.Leader.Status.AppliedIndex);
        far.Status.AppliedIndex.Should().Be(LogIndex.Zero);

        scene.Link.BytesPerSecond = 1_000_000;
        scene.UntilCaughtUp();
        scene.Count(TraceKind.SnapshotSendStarted).Should().Be(3);
    }

    [Fact]
    public void Member_WhoseSnapshotWasEvicted_IsNotReportedAsStuck()
    {
        var (scene, far) = WhileASlowSnapshotIsSent(isReadReplica: true);
        scene.Link.SlowOnlyTo = null;
        scene.Late.Start();
        scene.Cluster.Run(TimeSpan.FromSeconds(30));
        scene
            .Leader.Status.CatchingUp.Single(report => report.Member == far.Id)
            .Should()
            .Match<CatchUp>(static report => report.BytesDone == 0 && report.Problem == CatchUpProblem.None);
    }

    [Fact]
    public void Voter_WhoseSnapshotsFail_DoesNotKeepItsSuccessorFromOne()
    {
        var (scene, far) = WhileASlowSnapshotIsSent(isReadReplica: false);
        scene.Link.BytesPerSecond = 8_000;
        scene.Late.StoreOptions.BeforeCall = call =>
        {
            if (call == Simulation.StoreCall.Write && scene.Count(TraceKind.SnapshotSendStarted) > 1)
                throw new StorageException(StorageFailure.NoSpace, "full");
        };
        scene.Late.Start();
        scene.Cluster.Run(TimeSpan.FromMinutes(4));
        (far.Status.AppliedIndex, scene.Late.IsAlive).Should().Be((scene.Leader.Status.AppliedIndex, true));
    }

    /// <summary>
    /// A re-elected leader replaces its running snapshot transfer with a second transfer. The failure of the first must
    /// not trigger a third, or transfers would replace each other forever.
    /// </summary>
    [Fact]
    public void Leader_ElectedAgainMidway_SendsOneMoreSnapshot()
    {
        var scene = Midway();
        var other = scene.Cluster.Members.Single(member => member != scene.Leader && member != scene.Late);
        scene.Cluster.Network.Cut(other.Id, scene.Late.Id);
        foreach (var (from, to) in new[] { (scene.Leader, other), (other, scene.Leader) })
        {
            scene.Cluster.AwaitOk(
                from,
                from.Call((node, id) => node.TryAsk(id, new NodeRequest.TransferLeadership(to.Id)))
            );
            scene.Cluster.Run(TimeSpan.FromMilliseconds(500));
        }

        scene.UntilCaughtUp();
        scene.Count(TraceKind.SnapshotSendStarted).Should().Be(2);
    }

    [Theory]
    [InlineData(20_000)]
    [InlineData(1_000_000)]
    public void SlowLink_IsFilled_AndWritesHardlyWait(int valueBytes)
    {
        const int StoreBytes = 6_000_000;
        var scene = new LateMember(LateMember.ShortLog);
        scene.Write(20, () => "v");
        scene.Write(StoreBytes / valueBytes, () => scene.Noise(valueBytes));
        scene.Link.BytesPerSecond = 1_000_000;
        var world = scene.Cluster.World;
        var term = scene.Leader.Status.Term;
        scene.Late.Start();
        scene.UntilSent(1);

        var began = world.Now;
        var longest = LongestWriteDuringTheSnapshot(scene);

        longest.Should().BeLessThan(TimeSpan.FromMilliseconds(100));
        (scene.Link.SnapshotBytes / (world.Now - began).TotalSeconds).Should().BeGreaterThan(900_000);
        scene.UntilCaughtUp();
        (scene.Leader.Status.Term, scene.Count(TraceKind.SnapshotSendStarted)).Should().Be((term, 1));
    }

    [Fact]
    public void Pace_DelayWithAnotherCause_ReturnsToTheLargestChunks()
    {
        var options = new NodeOptions { DataDirectory = "any" };
        var pace = new SnapshotPace(options);
        var now = default(Instant);
        foreach (var roundTrip in new[] { TimeSpan.FromMilliseconds(1), TimeSpan.FromMilliseconds(300) })
        {
            for (var i = 0; i < 400; i++)
            {
                now += roundTrip / options.SnapshotWindowChunks;
                pace.OnAcknowledged(now - roundTrip, now);
            }

            pace.ChunkBytes.Should().Be(options.SnapshotChunkBytes);
        }
    }

    /// <summary>
    /// The window is the number of snapshot chunks in flight. It is 2 on a member with little memory.
    /// </summary>
    [Theory]
    [InlineData(2)]
    [InlineData(8)]
    public void Pace_BetweenBusyProcesses_KeepsLargeChunks(int window)
    {
        var options = new NodeOptions { DataDirectory = "any", SnapshotWindowChunks = window };
        var pace = new SnapshotPace(options);
        var random = new Prng(1);
        var now = default(Instant);
        for (var round = 0; round < 300; round++)
        {
            var madeAt = now;
            now += TimeSpan.FromMilliseconds(round % 10 == 0 ? 5 : 100 + random.Below(400));
            for (var i = 0; i < window; i++)
                pace.OnAcknowledged(madeAt, now);
            if (round > 60)
                pace.ChunkBytes.Should().BeGreaterThan(options.SnapshotChunkBytes / 2);
        }
    }

    [Fact]
    public void CompressedChunk_DamagedOrOfAnotherLength_IsNotRead()
    {
        using var compression = new ChunkCompression();
        var plain = System.Text.Encoding.ASCII.GetBytes(_text);
        compression.TryCompress(plain, out var compressed).Should().BeTrue();
        var chunk = new SnapshotPart.Chunk(1, 0, IsLast: false, 0, compressed.ToArray()) { PlainBytes = plain.Length };
        compression.TryRead(chunk with { PlainBytes = plain.Length - 1 }, out _).Should().BeFalse();
        compression.TryRead(chunk with { PlainBytes = plain.Length + 1 }, out _).Should().BeFalse();
        compression.TryRead(chunk with { Records = chunk.Records[..^1] }, out _).Should().BeFalse();
        compression.TryRead(chunk with { Records = plain }, out _).Should().BeFalse();
        compression.TryRead(chunk, out var records).Should().BeTrue();
        records.ToArray().Should().Equal(plain);
    }

    private static TimeSpan LongestWriteDuringTheSnapshot(LateMember scene)
    {
        var world = scene.Cluster.World;
        var longest = TimeSpan.Zero;
        while (scene.Count(TraceKind.SnapshotSendFinished) == 0)
        {
            var asked = world.Now;
            scene.Cluster.AwaitOk(scene.Leader, scene.Leader.Put("busy", "v"));
            longest = world.Now - asked > longest ? world.Now - asked : longest;
        }

        return longest;
    }

    /// <summary>Starts a snapshot transfer of about 40 s, on a leader that sends only one snapshot at a time.</summary>
    private static (LateMember Scene, TestMember Far) WhileASlowSnapshotIsSent(bool isReadReplica)
    {
        var scene = new LateMember(options =>
            LateMember.ShortLog(options) with
            {
                SnapshotSendsMax = 1,
                StrictReconfigCheck = false,
            }
        );
        scene.Write(100, () => scene.Noise(10_000));
        var added = new MembershipRequest
        {
            Kind = MembershipRequestKind.AddLearner,
            Member = new MemberId(9),
            PeerUrls = ["http://m9:2380"],
            IsReadReplica = isReadReplica,
        };
        scene.Cluster.AwaitOk(scene.Leader, scene.Leader.Call((node, id) => node.TryAsk(id, added)));
        scene.Link.SlowOnlyTo = added.Member;
        scene.Link.BytesPerSecond = 20_000;
        var far = scene.Cluster.Join(added.Member, "m9");
        scene.UntilSent(100_000);
        return (scene, far);
    }

    private static LateMember Midway() => StartUntilMidway(new LateMember(LateMember.ShortLog));

    private static LateMember StartUntilMidway(LateMember scene)
    {
        scene.Write(100, () => scene.Noise(10_000));
        scene.Link.BytesPerSecond = 200_000;
        scene.Late.Start();
        scene.UntilSent(400_000);
        return scene;
    }
}
