using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Simulation;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

public sealed class SingleMemberTests
{
    [Fact]
    public void Put_IsAnsweredPublishedAndRead()
    {
        var cluster = TestCluster.Found(1, seed: 1);
        var member = cluster.Leader();
        var reply = cluster.AwaitOk(member, member.Put("a", "1"));
        reply.Revision.Value.Should().Be(2);
        (PutResponse.Parser.ParseFrom(reply.Body.Span) is { PrevKv: null }).Should().BeTrue();
        member.Get("a").Should().Be("1");
        cluster.AwaitOk(member, member.Read());
    }

    [Fact]
    public void LateTick_WithoutPeers_IsNoLateHeartbeat()
    {
        var cluster = TestCluster.Found(1, seed: 81);
        var member = cluster.Leader();
        cluster.Run(TimeSpan.FromSeconds(1));
        member.Node!.Tick(member.Node.Now + (5 * TestMember.TickInterval));
        cluster.AwaitOk(member, member.Put("k", "1"));
        member.Status.Counters.HeartbeatsLate.Should().Be(0);
    }

    [Fact]
    public void PhysicalCompaction_RestsBetweenItsSteps_AndHasNoTimeLimit()
    {
        var pause = TimeSpan.FromSeconds(1);
        var cluster = TestCluster.Found(1, seed: 4, options =>
            options with
            {
                SweepVersionsMax = 1,
                SweepPause = pause,
            }
        );
        var member = cluster.Leader();
        for (var i = 0; i < 10; i++)
            cluster.AwaitOk(member, member.Put("a", "1"));
        var begun = cluster.World.Now;
        var compaction = member.Propose(
            CommandKind.Compaction,
            new CompactionRequest { Revision = 11, Physical = true }.ToByteArray()
        );
        // Other requests are served during the compaction.
        cluster.AwaitOk(member, member.Put("a", "2"));
        member.Answers.TryGet(compaction, out _).Should().BeFalse();
        member.Answers.Prolonged.Should().Contain(compaction);
        cluster.AwaitOk(member, compaction);
        (cluster.World.Now - begun).Should().BeGreaterThanOrEqualTo(9 * pause);

        var hash = member.Call(static (node, id) => node.TryAsk(id, new NodeRequest.HashKv(Revision.Zero)));
        cluster.AwaitOk(member, hash);
        member.Answers.Prolonged.Should().Contain(hash);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Compaction_DoesNotRest_WhenTheNextOneWaitsOrTheStoreIsFull(bool isFull)
    {
        var pause = TimeSpan.FromSeconds(1);
        var cluster = TestCluster.Found(1, seed: 5, options =>
            options with
            {
                SweepVersionsMax = 1,
                SweepPause = pause,
            }
        );
        var member = cluster.Leader();
        for (var i = 0; i < 20; i++)
            cluster.AwaitOk(member, member.Put("a", "1"));
        if (isFull)
            cluster.AwaitOk(
                member,
                member.Propose(
                    CommandKind.Alarm,
                    new AlarmRequest
                    {
                        Action = AlarmRequest.Types.AlarmAction.Activate,
                        Alarm = AlarmType.Nospace,
                        MemberID = member.Id.Value,
                    }.ToByteArray()
                )
            );
        var begun = cluster.World.Now;
        var first = member.Propose(
            CommandKind.Compaction,
            new CompactionRequest { Revision = 18, Physical = true }.ToByteArray()
        );
        // Let the first compaction start deleting old versions, so that the next compaction has to wait for it.
        cluster.Run(1.5 * pause);
        if (!isFull)
            cluster.AwaitOk(
                member,
                member.Propose(CommandKind.Compaction, new CompactionRequest { Revision = 19 }.ToByteArray())
            );
        cluster.AwaitOk(member, first);
        (cluster.World.Now - begun).Should().BeLessThan(4 * pause);
    }

    [Fact]
    public void Member_PublishesItselfAndTheVersion()
    {
        var cluster = TestCluster.Found(1, seed: 2);
        var member = cluster.Leader();
        cluster.Until(() => member.Status.IsPublished, "publication");
        // The cluster version is set before clients are served, so even an immediate downgrade request finds it.
        member.Status.ClusterVersion.Should().NotBeEmpty();
        var self = member.Status.Members.Should().ContainSingle().Which;
        (self.Name, self.ClientUrls[0], self.PeerUrls[0]).Should().Be(("m0", "http://m0:2379", "http://m0:2380"));
    }

    /// <summary>
    /// A member serves clients only after it has published its name and URLs through the log, so the time to publish
    /// delays every first start.
    /// </summary>
    [Fact]
    public void NewMember_IsPublishedBeforeItsSecondTick()
    {
        var cluster = TestCluster.Founded(1, seed: 6);
        var member = cluster.Members[0];
        member.Start();
        cluster.Until(() => member.Status.IsPublished, "publication");
        member.Ticks.Should().BeLessThan(2);
    }

    [Fact]
    public void Restart_AfterLossOfPower_KeepsEveryAnsweredPut()
    {
        var cluster = TestCluster.Found(1, seed: 3);
        var member = cluster.Leader();
        for (var life = 0; life < 5; life++)
        {
            for (var i = 0; i < 20; i++)
                cluster.AwaitOk(member, member.Put("k" + i, $"{life}.{i}"));
            var revision = member.CurrentRevision;
            member.LosePower();
            member.Start();
            cluster.Leader();
            cluster.AwaitOk(member, member.Read());
            member.CurrentRevision.Should().Be(revision);
            for (var i = 0; i < 20; i++)
                member.Get("k" + i).Should().Be($"{life}.{i}");
        }
    }

    /// <summary>
    /// R11, M8, D7: the process crashes at each disk call in turn. No acknowledged put is lost or applied twice.
    /// </summary>
    [Fact]
    public void Kill_AtAnyCallOfTheDisk_LosesNothingAnswered()
    {
        for (var nth = 1; nth < 60; nth++)
        {
            var cluster = TestCluster.Found(1, seed: (ulong)nth, options => options with { FlushAfterEntries = 4 });
            var member = cluster.Leader();
            member.Disk.FaultOnce(nth, nth % 2 == 0 ? DiskFault.CrashBefore : DiskFault.CrashAfter);
            var answered = 0;
            for (var i = 1; i <= 40 && member.IsAlive; i++)
            {
                var request = member.Put("n", i.ToString());
                cluster.Until(() => !member.IsAlive || member.Answers.TryGet(request, out _), "an answer or the end");
                if (member.Answers.TryGet(request, out _))
                    answered = i;
            }

            member.LosePower();
            member.Start();
            cluster.Leader();
            cluster.AwaitOk(member, member.Read());
            var value = int.Parse(member.Get("n") ?? "0");
            value.Should().BeInRange(answered, answered + 1);
            member.CurrentRevision.Value.Should().Be(value + 1);
        }
    }

    /// <summary>D3: a failed sync ends the process, and the unsynced write is never acknowledged.</summary>
    [Fact]
    public void FailedSync_EndsTheProcess_AndAnswersNothing()
    {
        var cluster = TestCluster.Found(1, seed: 5);
        var member = cluster.Leader();
        cluster.Until(() => member.Status.IsPublished, "publication");
        cluster.Run(TimeSpan.FromSeconds(1));
        member.Disk.Faults = static (call, _) => call == DiskCall.Sync ? DiskFault.FailIo : DiskFault.None;
        var request = member.Put("a", "1");
        cluster.Until(() => !member.IsAlive, "the end");
        member.Answers.TryGet(request, out _).Should().BeFalse();
        member.EndedBecause.Should().Contain("storage failed");
        member.LosePower();
        member.Start();
        cluster.Leader();
        cluster.AwaitOk(member, member.Put("a", "2"));
    }

    /// <summary>
    /// The Log thread cannot report a finished sync, because the Consensus thread's queue is full of reads. No other
    /// message wakes the Log thread, so it must retry at the next timer tick.
    /// </summary>
    [Fact]
    public void FullConsensusLane_WhenTheLogHasSynced_DelaysTheCommitOnly()
    {
        var cluster = TestCluster.Found(1, seed: 6, options => options with { ConsensusInboxMax = 8 });
        var member = cluster.Leader();
        cluster.Until(() => member.Status.IsPublished, "publication");
        cluster.Run(TimeSpan.FromSeconds(1));
        var filled = false;
        member.Disk.Faults = (call, _) =>
        {
            while (call == DiskCall.Sync && member.Node!.TryAsk(member.NextRequest(), NodeRequest.ReadIndex))
                filled = true;
            return DiskFault.None;
        };
        var request = member.Put("a", "1");
        cluster.Until(() => filled, "the sync");
        member.Disk.Faults = static (_, _) => DiskFault.None;
        cluster.AwaitOk(member, request);
    }

    /// <summary>
    /// Ticks arrive while the member's own vote is being synced. They must not start another election in a higher term.
    /// </summary>
    [Fact]
    public void SlowDisk_IsElectedInTheFirstElection()
    {
        var cluster = TestCluster.Founded(1, seed: 9);
        var member = cluster.Members[0];
        member.Disk.Faults = (call, _) =>
        {
            if (call == DiskCall.Sync)
                member.Node?.Tick(member.Process.Now);
            return DiskFault.None;
        };
        member.Start();
        cluster.Leader();
        member.Status.Term.Should().Be(new Term(2));
    }

    /// <summary>
    /// D5, D7: the member creates the directory for --wal-dir, and must make its directory entry durable too.
    /// </summary>
    [Fact]
    public void LogOnADirectoryOfItsOwn_AfterLossOfPower_KeepsWhatWasAnswered()
    {
        var cluster = TestCluster.Founded(1, seed: 8, options => options with { WalDirectory = "logs/wal" });
        var member = cluster.Members[0];
        member.Disk.CreateDirectory("logs");
        member.Disk.SyncDirectory("/");
        member.Start();
        cluster.Leader();
        cluster.AwaitOk(member, member.Put("a", "1"));
        member.LosePower();
        member.Start();
        cluster.Leader();
        cluster.AwaitOk(member, member.Read());
        member.Get("a").Should().Be("1");
    }
}
