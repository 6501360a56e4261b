using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Archive.Tests;

/// <summary>
/// Changes that cannot be uploaded to the archive yet are queued on the members' disks, and keep their timestamps (ADR
/// 0070). They first pass through a ring buffer in memory, which has 64 KiB in these tests.
/// </summary>
public sealed class ChangeQueueTests
{
    [Theory]
    [InlineData(1, false)]
    [InlineData(1, true)]
    [InlineData(3, false)]
    [InlineData(3, true)]
    public void Outage_WithCrashesOfAllMembers_LeavesNoGap_AndEachChangeItsTime(int members, bool losesPower)
    {
        var archive = new ArchivedCluster(members).UntilArchived();
        archive.IsStoreDown = true;
        var states = new List<(Primitives.Revision Revision, DateTime Time, string State)>();
        for (var round = 0; round < 2; round++)
        {
            // Writes for 40 s, and a member flushes its store after 30 s. So after the crash, it finds the earlier
            // changes only in the archive's queue on its disk, and replays the later changes from its log.
            states.AddRange(archive.Write(40, valueBytes: 1000));
            foreach (var member in archive.Cluster.Members)
            {
                member.StoreOptions.LosesAllAtRisk = true;
                (losesPower ? () => member.LosePower() : (Action)member.Kill)();
            }

            archive.Run(20);
            foreach (var member in archive.Cluster.Members)
                archive.Start(member);
        }

        archive.IsStoreDown = false;
        archive.Run(10);

        archive.ShouldBeWholeAndCurrent();
        foreach (var (_, time, state) in states.Where(static (_, i) => i % 9 == 0))
            archive.Restore(new ArchiveMoment.AtTime(time)).Should().Be(state);
    }

    [Fact]
    public void ChangeLargerThanTheRing_LeavesNoGap()
    {
        var archive = new ArchivedCluster(3).UntilArchived();
        for (var i = 0; i < 300; i++)
            archive.Put($"{i:d1000}");
        archive.Do(
            CommandKind.DeleteRange,
            new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("0"), RangeEnd = ByteString.CopyFromUtf8("1") }
        );
        archive.Put();

        archive.UntilArchived().ShouldBeWholeAndCurrent();
        archive.Run(12);
        archive
            .Cluster.Members.Should()
            .OnlyContain(member => QueuedBytes(member) <= ArchivedCluster.Usual.RingBytes, "archived changes go");
    }

    [Fact]
    public void Queue_TakesHalfOfTheSpareSpace_SaysHowLongThatLasts_AndGivesItBack()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        var member = archive.Leader;
        member.Disk.CapacityBytes = member.Disk.UsedBytes + 4_000_000;
        archive.IsStoreDown = true;
        archive.Write(40, valueBytes: 1000);

        // The archive's queue of changes has about 1.6 MB of disk space left, and grows by 4.4 kB a second.
        archive.Health(member).TimeLeft.TotalSeconds.Should().BeInRange(250, 450);
        QueuedBytes(member).Should().BeGreaterThan(160_000);

        member.Disk.CapacityBytes = member.Disk.UsedBytes + 20_000;
        archive.Run(2);
        QueuedBytes(member).Should().BeInRange(1, 30_000);
        archive.IsStoreDown = false;
        archive.UntilArchived().Restore().Should().Be(archive.State);
    }

    [Fact]
    public void Queue_OnADiskJustAboveTheKubeletsReserve_KeepsItsChanges()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        var member = archive.Leader;
        archive.IsStoreDown = true;
        archive.Write(40, valueBytes: 1000);
        var queued = QueuedBytes(member);

        // Fills the disk so that 15.1 % would be free without the archive's queue of changes. That is just above the 15
        // % below which the kubelet evicts pods.
        member.Disk.CapacityBytes = 40_000_000;
        member.Disk.WriteAll("/other", new byte[33_960_000 - (member.Disk.UsedBytes - queued)]);
        archive.Run(2);

        QueuedBytes(member).Should().BeGreaterThanOrEqualTo(queued);
    }

    [Fact]
    public void FullFiles_LetTheChangesThatWaitInTheRingFollow()
    {
        var archive = new ArchivedCluster(1, ArchivedCluster.Usual with { QueueDiskBytesMax = 10_000 }).UntilArchived();
        archive.IsStoreDown = true;
        archive.Write(12, valueBytes: 1000);
        archive.IsStoreDown = false;

        archive.UntilArchived().ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void HealthyArchive_CostsNoSyncOfTheQueue()
    {
        var archive = new ArchivedCluster(3).UntilArchived();
        archive.Run(6);
        var syncs = 0;
        foreach (var member in archive.Cluster.Members)
        {
            member.Disk.Faults = (call, path) =>
            {
                syncs +=
                    call == Simulation.DiskCall.Sync && path.Contains("archive-queue", StringComparison.Ordinal)
                        ? 1
                        : 0;
                return Simulation.DiskFault.None;
            };
        }

        archive.Write(20);
        syncs.Should().Be(0);
        archive.IsStoreDown = true;
        archive.Write(2);
        syncs.Should().BePositive();
    }

    [Theory]
    [InlineData(10)]
    [InlineData(500)]
    public void DamagedQueue_LeavesAGap_AndNoWrongState(int offset)
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        var member = archive.Leader;
        archive.IsStoreDown = true;
        archive.Write(20, valueBytes: 1000);
        member.Disk.FlipBit(
            $"{ArchivedCluster.QueueOf(member)}/{member.Disk.List(ArchivedCluster.QueueOf(member))[2]}",
            offset,
            1
        );
        archive.IsStoreDown = false;
        archive.Run(5);

        archive.Health(member).Gaps.Should().Be(1);
        archive.Restore().Should().Be(archive.State);
    }

    [Fact]
    public void ReadErrorThatPasses_AndADeletedDirectory_CostNoLaterChange()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        var member = archive.Leader;
        member.Disk.Faults = static (call, path) =>
            call == Simulation.DiskCall.Read && path.Contains("archive-queue", StringComparison.Ordinal)
                ? Simulation.DiskFault.FailIo
                : Simulation.DiskFault.None;
        archive.Write(2);
        member.Disk.Faults = static (_, _) => Simulation.DiskFault.None;
        archive.UntilArchived().ShouldBeWholeAndCurrent();

        member.Disk.DeleteDirectory(ArchivedCluster.QueueOf(member));
        archive.Write(10, valueBytes: 1000);
        archive.UntilArchived().Restore().Should().Be(archive.State);
    }

    [Fact]
    public void MembersThatEachLackOtherChanges_LeaveNoGapTogether()
    {
        var archive = new ArchivedCluster(3).UntilArchived();
        var leader = archive.Leader;
        archive.IsStoreDown = true;
        archive.Write(20, valueBytes: 1000);
        foreach (var member in archive.Cluster.Members)
            member.Disk.Delete(
                $"{ArchivedCluster.QueueOf(member)}/{member.Disk.List(ArchivedCluster.QueueOf(member))[member == leader ? 1 : 4]}"
            );
        archive.IsStoreDown = false;
        archive.Write(30);

        archive.Cluster.Members.Where(member => archive.Health(member).IsWriter).Should().Equal(leader);
        archive.UntilArchived().ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void ChangeThatItsLeaderDidNotDate_HidesTheTimesBeforeIt_ButNoRevision()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        var (revision, time, state) = archive.Write(1)[^1];
        archive.Of(archive.Leader).DatesCommands = false;
        var undated = archive.Write(0.25)[0];
        archive.Of(archive.Leader).DatesCommands = true;
        archive.Put();
        archive.UntilArchived();

        Invoking(() => archive.Restore(new ArchiveMoment.AtTime(time)))
            .Should()
            .Throw<ArchiveException>()
            .WithMessage("the archive does not know the state at *");
        archive.Restore(new ArchiveMoment.AtRevision(revision)).Should().Be(state);
        archive.Restore(new ArchiveMoment.AtTime(undated.Time)).Should().Be(undated.State);
    }

    private static long QueuedBytes(TestMember member) =>
        member
            .Disk.List(ArchivedCluster.QueueOf(member))
            .Sum(name => member.Disk.ReadAll($"{ArchivedCluster.QueueOf(member)}/{name}").Length);
}
