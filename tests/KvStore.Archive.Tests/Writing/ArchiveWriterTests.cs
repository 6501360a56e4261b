using System.Text;
using Google.Protobuf;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Etcd;
using KvStore.Simulation;
using KvStore.StateMachine;

namespace KvStore.Archive.Tests;

public sealed class ArchiveWriterTests
{
    [Fact]
    public void EveryChange_IsArchivedWithinASecond_InAboutTwoUploadsASecond_WithoutListings()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        archive.Run(1);
        var writes = archive.Store.Writes;
        var listings = archive.Store.Listings;
        var times = new List<(Revision Revision, DateTime Time)>();
        for (var i = 0; i < 200; i++)
        {
            times.Add((archive.Put(), archive.Time));
            archive.Run(0.05);
            var due = times.FindLast(put => put.Time <= archive.Time.AddSeconds(-0.6)).Revision;
            archive.Health(archive.Leader).End!.Value.Revision.Should().BeGreaterThanOrEqualTo(due);
        }

        (archive.Store.Writes - writes).Should().BeInRange(18, 24);
        archive.Store.Listings.Should().Be(listings);
        archive.UntilArchived().ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void IdleCluster_WritesNothing_AlsoAfterEntriesWithoutEffectAndARestart()
    {
        var archive = new ArchivedCluster(1, ArchivedCluster.Hurried with { BaseInterval = TimeSpan.FromSeconds(5) });
        archive.Write(2);
        archive.Run(30);
        var member = archive.Leader;
        var objects = archive.Store.Names("");

        archive.Do(CommandKind.DeleteRange, new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("missing") });
        var writes = archive.Store.Writes;
        archive.Run(120);
        archive.Store.Writes.Should().Be(writes);

        member
            .Traced.Should()
            .Contain(traced => traced.Kind == TraceKind.StoreFlushed && traced.A == member.Status.AppliedIndex.Value);
        member.Kill();
        archive.Start(member);
        archive.Run(30);
        archive.Store.Names("").Should().Equal(objects);
        archive.Put();
        archive.UntilArchived().ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void StoreCannotBeCopied_TheProblemNamesTheCause_UntilACopySucceeds()
    {
        var archive = new ArchivedCluster(1, ArchivedCluster.Hurried with { BaseInterval = TimeSpan.FromSeconds(5) });
        var member = archive.Leader;
        member.StoreOptions.BeforeCall = static call =>
            _ = call == StoreCall.Checkpoint ? throw new StorageException("broken") : 0;
        archive.Write(10);
        archive.Health(member).Problem.Should().Contain("broken");

        member.StoreOptions.BeforeCall = null;
        archive.Run(60);
        archive.UntilArchived().ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void LeaderDies_TheNextGoesOnAtTheEnd_AndTimesNeverFall()
    {
        var archive = new ArchivedCluster(3).UntilArchived();
        var old = archive.Leader;
        archive.Of(old).ClockError = TimeSpan.FromMinutes(1);
        archive.Write(1);
        archive.Put();
        old.Kill();
        archive.Write(1);

        archive.UntilArchived().ShouldBeWholeAndCurrent();
        var changes = archive.Read(reader =>
            reader
                .ReadChanges(DateTime.MinValue, DateTime.MaxValue, static (_, _) => { })
                .Select(change => change.At)
                .ToList()
        );
        changes
            .Select(change => change.Revision.Value)
            .Should()
            .Equal(Enumerable.Range(2, 9).Select(revision => (long)revision));
        changes.Select(change => change.Time).Should().BeInAscendingOrder();
    }

    [Fact]
    public void LeadersArchiveHangs_AFollowerWrites_UntilTheLeaderIsBack()
    {
        var archive = new ArchivedCluster(3).UntilArchived();
        var leader = archive.Leader;
        archive.Write(6);
        archive.Cluster.Members.Where(member => archive.Health(member).IsWriter).Should().Equal(leader);
        archive.Cluster.Members.Should().OnlyContain(member => archive.Health(member).Lag < TimeSpan.FromSeconds(1));

        archive.Of(leader).HangsUntil = archive.Cluster.World.Now + TimeSpan.FromSeconds(14);
        archive.Write(12);
        archive.Run(1);
        archive.ShouldBeWholeAndCurrent();

        archive.Write(10);
        archive.Cluster.Members.Where(member => archive.Health(member).IsWriter).Should().Equal(leader);
        archive.UntilArchived().ShouldBeWholeAndCurrent();
    }

    /// <summary>
    /// Changes are archived as numbered segments. While the leader's archive writer hangs, other members upload the
    /// next segments, which are then merged and deleted. So their numbers look unused when the writer resumes (AR-2 in
    /// ARCHIVE-FORMAT.md).
    /// </summary>
    [Fact]
    public void WriterBackAfterALongHang_DoesNotUseDeletedNumbers()
    {
        var archive = new ArchivedCluster(3, ArchivedCluster.Hurried).UntilArchived();
        archive.Write(1);
        archive.UntilArchived().Of(archive.Leader).HangsUntil = archive.Cluster.World.Now + TimeSpan.FromSeconds(25);
        var next = ArchiveNames.OfSegment(
            ArchivedCluster.DefaultHistory,
            archive.Read(reader => reader.Catalog.LastNumber) + 1
        );
        archive.Write(24);
        archive.Store.Objects.Should().NotContainKey(next);

        archive.Write(2);
        archive.Store.Objects.Should().NotContainKey(next);
        archive.UntilArchived().ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void StoreIsDown_TheLagGrows_AndNothingIsLost()
    {
        var archive = new ArchivedCluster(3).UntilArchived();
        archive.IsStoreDown = true;
        archive.Write(20);

        archive.Health(archive.Leader).Lag.TotalSeconds.Should().BeInRange(20, 21);
        archive
            .Cluster.Members.Select(archive.Health)
            .Should()
            .OnlyContain(health => health.Lag.TotalSeconds > 14 && health.Problem == "the store does not answer");

        archive.IsStoreDown = false;
        archive.Run(6);
        archive.ShouldBeWholeAndCurrent();
        archive
            .Cluster.Members.Select(archive.Health)
            .Should()
            .OnlyContain(health => health.Lag == TimeSpan.Zero && health.Problem == null && health.Gaps == 0);
    }

    [Fact]
    public void ClusterWithoutAHistoryId_ArchivesNothing_AndSaysWhatToDo()
    {
        var archive = new ArchivedCluster(1, history: 0);
        archive.Put();
        archive.Run(10);

        archive.Store.Objects.Should().BeEmpty();
        archive
            .Health(archive.Leader)
            .Problem.Should()
            .Match("*has no ID yet*start or remove each member that is down");
    }

    [Fact]
    public void OutageLongerThanTheQueue_KeepsTheOldestChanges_ThenLeavesAGapAndWritesABase()
    {
        var archive = new ArchivedCluster(
            1,
            ArchivedCluster.Usual with
            {
                RingBytes = 16 << 10,
                QueueDiskBytesMax = 52 << 10,
            }
        ).UntilArchived();
        archive.IsStoreDown = true;
        var states = archive.Write(25, valueBytes: 1000);
        archive
            .Health(archive.Leader)
            .Should()
            .Match<ArchiveHealth>(static health => health.WaitingBytes <= 52 << 10 && health.TimeLeft == TimeSpan.Zero);
        archive.IsStoreDown = false;
        archive.Run(3);

        archive
            .Health(archive.Leader)
            .Should()
            .BeEquivalentTo(
                new
                {
                    Gaps = 1,
                    Lag = TimeSpan.Zero,
                    Problem = default(string),
                }
            );
        archive.Spans().Should().HaveCount(2);
        archive.Restore().Should().Be(archive.State);
        archive.Restore(new ArchiveMoment.AtRevision(states[50].Revision)).Should().Be(states[50].State);
        Invoking(() => archive.Restore(new ArchiveMoment.AtTime(states[90].Time)))
            .Should()
            .Throw<ArchiveException>()
            .WithMessage($"* is in a gap; the archive has the moments {archive.Spans()[0]}, and {archive.Spans()[1]}");
        archive.Read(ArchiveVerification.Of).Faults.Should().BeEmpty();

        archive.Store.Delete(archive.Store.Names("/bases/")[1]);
        Invoking(() => archive.Restore())
            .Should()
            .Throw<ArchiveException>()
            .WithMessage("the latest change is after a gap, and a base for it is missing in */bases;*");
    }

    [Fact]
    public void ChangeLargerThanTheQueue_LeavesTheMomentBeforeItRestorable()
    {
        var archive = new ArchivedCluster(1, ArchivedCluster.Usual with { QueueDiskBytesMax = 80_000 }).UntilArchived();
        archive.Put();
        var before = archive.Put();
        var state = archive.State;
        archive.Put("large", new string('x', 100_000));
        archive.Run(3);

        archive.Restore(new ArchiveMoment.AtRevision(before)).Should().Be(state);
        archive.Restore().Should().Be(archive.State);
    }

    [Fact]
    public void StoreThatOverwrites_GetsNoChanges()
    {
        var archive = new ArchivedCluster(1, store: new MemoryArchiveStore { IsConditional = false });
        archive.Write(2);

        archive.Health(archive.Leader).Problem.Should().StartWith("the store overwrites objects");
        archive.Store.Names("/changes/").Should().BeEmpty();
    }

    [Fact]
    public void RestartsThatLoseTheQueue_LeaveAGap_AndAreNotTakenForACopy()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        archive.Write(1);
        archive.UntilArchived();
        for (var i = 0; i < 3; i++)
        {
            archive.IsStoreDown = true;
            archive.Write(1);
            archive.Run(120);
            var member = archive.Leader;
            member.Kill();
            member.Disk.DeleteDirectory(ArchivedCluster.QueueOf(member));
            archive.Start(member);
        }

        archive.IsStoreDown = false;

        archive.UntilArchived().Restore().Should().Be(archive.State);
        archive.Health(archive.Leader).Gaps.Should().Be(1);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void EntriesThatTheStartApplies_ReachTheArchive(bool isForced)
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        var member = archive.Leader;
        var withArchive = archive.Leader.BeforeStart;
        archive.IsStoreDown = true;
        archive.Write(4, valueBytes: 200);
        member.StoreOptions.LosesAllAtRisk = true;
        member.LosePower();
        member.BeforeStart = (platform, options) =>
            withArchive(
                platform,
                isForced
                    ? options with
                    {
                        ForcesNewCluster = true,
                    }
                    : options with
                    {
                        Wal = options.Wal with { LoadedBytesMax = 1000 },
                    }
            );

        archive.Start(member);

        member.CurrentRevision.Value.Should().BeGreaterThan(5, "these entries were applied before the lanes began");
        archive.IsStoreDown = false;
        archive.Run(3);
        archive.ShouldBeWholeAndCurrent();
    }

    /// <summary>
    /// A follower runs without archiving for a while, as in a rolling restart that turns the archive on. Afterwards it
    /// does not know which log entry was the last to change data.
    /// </summary>
    [Fact]
    public void FollowerThatRanWithoutTheArchive_LeavesNoGapInAnIdleCluster()
    {
        var archive = new ArchivedCluster(3).UntilArchived();
        var follower = archive.Cluster.Members.First(member => member != archive.Leader);
        var withArchive = follower.BeforeStart;
        follower.Kill();
        follower.BeforeStart = static (platform, options) => (platform, options);
        follower.Start();
        archive.Do(CommandKind.DeleteRange, new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("missing") });
        follower.BeforeStart = withArchive;
        archive.RestartIdle(follower);

        archive.Run(60);

        archive
            .Health(follower)
            .Should()
            .BeEquivalentTo(
                new
                {
                    Gaps = 0,
                    Lag = TimeSpan.Zero,
                    IsWriter = false,
                }
            );
        archive.ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void Backlog_IsUploadedInQuartersOfTheQueue()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        archive.IsStoreDown = true;
        archive.Write(10, valueBytes: 1000);
        archive.IsStoreDown = false;

        archive.UntilArchived().Store.Names("/changes/").Should().HaveCountLessThanOrEqualTo(5);
        archive.ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void TwoHistoriesAtOneUrl_DoNotMix()
    {
        var first = new ArchivedCluster(1);
        var second = new ArchivedCluster(1, store: first.Store, history: 0xB2);
        first.Write(1);
        second.Write(2, valueBytes: 3);

        first.UntilArchived().ShouldBeWholeAndCurrent();
        second.UntilArchived().ShouldBeWholeAndCurrent();
    }

    [Theory]
    [InlineData("empty")]
    [InlineData("version")]
    [InlineData("foreign")]
    public void LastSegmentIsDamaged_ANewSpanBegins(string damage)
    {
        var archive = new ArchivedCluster(1);
        archive.Write(1);
        var member = archive.UntilArchived().Leader;
        member.Kill();
        var objects = archive.Store.Objects;
        var names = archive.Store.Names("/changes/");
        objects[names[^1]][5] ^= 2;
        objects[names[^1]] = damage switch
        {
            "empty" => [],
            "foreign" => objects[names[0]],
            _ => objects[names[^1]],
        };
        archive.Start(member);
        archive.Write(2);

        archive.UntilArchived().Restore().Should().Be(archive.State);
    }

    [Fact]
    public void StoppingMember_WritesItsLastChangesAtOnce()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        archive.Put();
        archive.UntilArchived().Put();
        archive.Restore().Should().NotBe(archive.State);

        archive.Of(archive.Leader).Archiver!.FinishQueue();
        archive.Of(archive.Leader).Archiver!.FinishWriting();

        archive.ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void Login_LeavesNothingInTheArchive()
    {
        const string Secret = "PrefixOfTheToken";
        var archive = new ArchivedCluster(1).UntilArchived();
        archive.Do(
            CommandKind.UserAdd,
            new AuthUserAddRequest { Name = "root", HashedPassword = Convert.ToBase64String("hash"u8) }
        );
        archive.Do(CommandKind.UserGrantRole, new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        archive.Do(CommandKind.AuthEnable, new AuthEnableRequest());
        var writes = archive.UntilArchived().Store.Writes;

        archive.Do(CommandKind.Authenticate, new TokenGrant { User = "root", TokenPrefix = Secret });
        archive.Run(2);

        archive.Store.Writes.Should().Be(writes);
        archive
            .Store.Objects.Values.Should()
            .NotContain(content => Encoding.Latin1.GetString(content).Contains(Secret, StringComparison.Ordinal));
    }

    [Fact]
    public void ForcedCluster_NamesItsParent()
    {
        new ArchiveLineage(7, 3, new Revision(10))
            .ContinuedAs(7, new Revision(50))
            .Should()
            .Be(new ArchiveLineage(7, 3, new Revision(10)));
        new ArchiveLineage(7, 3, new Revision(10))
            .ContinuedAs(8, new Revision(50))
            .Should()
            .Be(new ArchiveLineage(8, 7, new Revision(50)));
    }
}
