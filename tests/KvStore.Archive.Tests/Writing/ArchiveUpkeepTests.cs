using KvStore.Simulation;

namespace KvStore.Archive.Tests;

public sealed class ArchiveUpkeepTests
{
    [Fact]
    public void BaseWithAnEarlierTimeThanTheBaseBeforeIt_HidesNoRevision()
    {
        var archive = new ArchivedCluster(1, ArchivedCluster.Hurried with { BaseAfterBytes = 1 });
        archive.Cluster.Until(() => archive.Store.Names("/changes/").Count > 0, "a segment");
        archive.Of(archive.Leader).ClockError = TimeSpan.FromMinutes(1);
        archive.UntilArchived().Of(archive.Leader).ClockError = TimeSpan.Zero;
        var states = archive.Write(2);
        archive.Cluster.Until(() => archive.Store.Names("/bases/").Count == 2, "a second base");

        archive.Spans()[0].Bases.Select(static listed => listed.At.Time).Should().BeInDescendingOrder();
        archive.Restore(new ArchiveMoment.AtRevision(states[0].Revision)).Should().Be(states[0].State);
    }

    private static readonly ArchiveOptions _tenSeconds = ArchivedCluster.Hurried with
    {
        Retention = TimeSpan.FromSeconds(10),
    };

    [Fact]
    public void Merging_LeavesFewObjects_AndEveryMomentWithItsTime()
    {
        var archive = new ArchivedCluster(1, ArchivedCluster.Hurried).UntilArchived();
        var states = archive.Write(10);
        archive.Run(15);

        archive.Store.Names("/changes/").Should().ContainSingle();
        archive.Store.Names("/merged/").Should().HaveCountLessThan(8);
        foreach (var (_, time, state) in states)
            archive.Restore(new ArchiveMoment.AtTime(time)).Should().Be(state);
        archive.ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void Restore_WhoseSegmentsAreMergedMeanwhile_FindsThem()
    {
        var archive = new ArchivedCluster(1, ArchivedCluster.Hurried).UntilArchived();
        archive.Write(1);
        using var reader = new ArchiveReader(
            archive.UntilArchived().Store,
            ArchivedCluster.DefaultHistory,
            ArchiveKeys.None
        );
        var replay = ArchiveReplay.To(reader, ArchiveMoment.Latest);

        archive.Run(15);

        archive.Store.Names("/changes/").Should().ContainSingle();
        StateText.Of(replay).Should().Be(archive.State);
    }

    [Fact]
    public void Retention_RemovesOldObjects_AndKeepsEveryMomentWithinIt()
    {
        var archive = new ArchivedCluster(1, _tenSeconds).UntilArchived();
        var first = archive.Store.Names("/bases/").Concat(archive.Store.Names("/parts/")).ToList();
        var states = archive.Write(60);
        archive.UntilArchived();

        archive.Store.Names("").Should().NotIntersectWith(first);
        archive.Store.Names("/bases/").Should().HaveCountLessThanOrEqualTo(3);
        archive.Store.Names("/parts/").Should().HaveCountLessThanOrEqualTo(8);
        archive.Store.Names("/merged/").Should().HaveCountLessThan(16);
        foreach (
            var (_, time, state) in states.Where(moment =>
                moment.Time >= archive.Time - _tenSeconds.Retention - _tenSeconds.RestoreGrace
            )
        )
            archive.Restore(new ArchiveMoment.AtTime(time)).Should().Be(state);
        Invoking(() => archive.Restore(new ArchiveMoment.AtTime(states[0].Time)))
            .Should()
            .Throw<ArchiveException>()
            .WithMessage("*is before the archive begins*");

        archive.Run(120);
        archive.ShouldBeWholeAndCurrent();
    }

    /// <summary>
    /// An old base (a full copy of the store) may be deleted only after the newer base that replaces it has been read
    /// back intact (AR-6 in ARCHIVE-FORMAT.md).
    /// </summary>
    [Fact]
    public void Retention_DoesNotRelyOnADamagedBase()
    {
        var archive = new ArchivedCluster(1, _tenSeconds);
        archive.Put();
        var oldest = archive.UntilArchived().Store.Names("/bases/").Single();
        var parts = archive.Store.Names("/parts/");
        while (archive.Store.Names("/bases/").Count == 1)
            archive.Write(0.25);
        archive.Store.Objects[archive.Store.Names("/parts/").Except(parts).First()][150] ^= 1;

        archive.Cluster.Until(
            () => archive.Of(archive.Leader).Events.Exists(seen => seen.Kind == ArchiveEvent.FoundDamage),
            "the damage"
        );
        archive.Run(1);
        archive.Store.Objects.Should().ContainKey(oldest);

        archive.Run(5);
        archive.Restore().Should().Be(archive.State);
    }

    [Fact]
    public void DamagedBaseOfAnIdleCluster_IsReplacedOnce()
    {
        var archive = new ArchivedCluster(1, _tenSeconds);
        archive.Write(1);
        archive.Cluster.Until(() => archive.Store.Names("/bases/").Count == 2, "a second base");
        archive.Store.Names("/parts/").ForEach(part => archive.Store.Objects[part][150] ^= 1);

        archive.Run(60);
        var writes = archive.Store.Writes;
        archive.Run(30);

        archive.Store.Writes.Should().Be(writes);
        archive.ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void DamagedMergedObject_IsRemovedInPlaceOfItsSegments()
    {
        var archive = new ArchivedCluster(1, ArchivedCluster.Hurried).UntilArchived();
        while (archive.Store.Names("/merged/").Count == 0)
            archive.Write(0.25);
        archive.Store.Objects[archive.Store.Names("/merged/")[0]][150] ^= 1;

        archive.Run(20);

        archive.ShouldBeWholeAndCurrent();
    }

    [Theory]
    [InlineData("/changes/")]
    [InlineData("/parts/")]
    [InlineData("/bases/")]
    public void ObjectIsLost_ANewBaseMakesTheLatestStateRestorable(string folder)
    {
        var archive = new ArchivedCluster(
            1,
            ArchivedCluster.Hurried with
            {
                UpkeepInterval = TimeSpan.FromSeconds(10),
            }
        );
        archive.Put();
        archive.UntilArchived().Write(3);
        archive.Store.Delete(archive.Store.Names(folder)[folder == "/changes/" ? ^3 : ^1]);
        Invoking(() => archive.Restore()).Should().Throw<ArchiveException>();

        archive.Run(10);

        archive.Restore().Should().Be(archive.State);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void DamageThatMergingFinds_CountsAsAGap_AndBringsABaseAtOnce_AlsoFromTheNextWriter(bool restarts)
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        archive.Write(4);
        archive.Store.Objects[archive.Store.Names("/changes/")[^4]][150] ^= 1;
        archive.Run(280);
        archive.Cluster.Until(() => archive.Store.Names("/merged/").Count == 2, "the merge around the damage");
        if (restarts)
        {
            archive.Leader.Kill();
            archive.Start(archive.Cluster.Members[0]);
        }

        archive.Run(5);

        archive.Restore().Should().Be(archive.State);
        archive.Health(archive.Leader).Gaps.Should().Be(1);
    }

    [Fact]
    public void ClockThatIsAMonthAheadForAMoment_DeletesNoBase_AndIsShownAfterwards()
    {
        var options = _tenSeconds with
        {
            Retention = TimeSpan.FromDays(7),
            BaseInterval = TimeSpan.FromSeconds(3),
            DeletionGrace = TimeSpan.FromMinutes(4),
        };
        var archive = new ArchivedCluster(1, options).UntilArchived();
        archive.Write(10);
        var bases = archive.Store.Names("/bases/");

        archive.Of(archive.Leader).ClockError = TimeSpan.FromDays(30);
        archive.Write(5);
        archive.Of(archive.Leader).ClockError = TimeSpan.Zero;
        archive.Write(1);

        archive.Store.Names("/bases/").Should().Contain(bases);
        archive.Health(archive.Leader).Problem.Should().Match("the archive's last change has the time 2026-03-31*");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ClockThatStaysAMonthAhead_DeletesNoBase(bool restarts)
    {
        var archive = new ArchivedCluster(
            1,
            _tenSeconds with
            {
                Retention = TimeSpan.FromDays(7),
                BaseInterval = TimeSpan.FromSeconds(3),
            }
        );
        archive.UntilArchived().Write(10);
        var bases = archive.Store.Names("/bases/");
        if (restarts)
            archive.RestartIdle(archive.Leader);

        archive.Of(archive.Leader).ClockError = TimeSpan.FromDays(30);
        archive.Write(30);

        archive.Store.Names("/bases/").Should().Contain(bases);
    }

    [Fact]
    public void Retention_RemovesOldBases_AlsoIfNoMemberRunsThatLong()
    {
        var archive = new ArchivedCluster(
            1,
            _tenSeconds with
            {
                Retention = TimeSpan.FromSeconds(30),
                BaseInterval = TimeSpan.FromSeconds(5),
            }
        );
        var first = archive.UntilArchived().Store.Names("/bases/");

        for (var run = 0; run < 5; run++)
        {
            archive.Leader.Kill();
            archive.Start(archive.Cluster.Members[0]);
            archive.Write(12);
        }

        archive.Store.Names("/bases/").Should().NotIntersectWith(first);
    }

    [Fact]
    public void ChangesLargerThanTheBase_BringANewOne()
    {
        var archive = new ArchivedCluster(1, ArchivedCluster.Hurried with { BaseAfterBytes = 2000 }).UntilArchived();
        archive.Write(1);
        archive.Store.Names("/bases/").Should().ContainSingle();

        archive.Write(8);

        archive.Store.Names("/bases/").Should().HaveCountGreaterThan(1);
    }

    [Fact]
    public void FilesOfOthers_AreNeverDeleted()
    {
        var archive = new ArchivedCluster(1, _tenSeconds).UntilArchived();
        var names = "changes/1 changes/notes parts/0-0 merged/1-2-3 bases/old"
            .Split(' ')
            .Select(name => $"{ArchiveNames.Folder(ArchivedCluster.DefaultHistory)}/{name}")
            .ToList();
        names.ForEach(name => archive.Store.Objects[name] = [1]);

        archive.Write(30);

        archive.Read(ArchiveVerification.Of).Strangers.Should().BeEquivalentTo(names);
        archive.UntilArchived().ShouldBeWholeAndCurrent();
    }
}
