using Google.Protobuf;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.Simulation;
using static KvStore.Node.Tests.DamageScene;

namespace KvStore.Node.Tests;

/// <summary>DAMAGE-3. The seeds of DamageFaults add crashes, and members without a store.</summary>
public sealed class StoreRepairTests
{
    private readonly DamageScene _scene = new(members: 3, WithShortLog);

    private TestMember Patient => _scene.Patient;

    [Fact]
    public void Repair_WithoutALeader_GivesASoundStore_AndKeepsTheTermAndTheOldStore()
    {
        DamageValue(Patient, key: 7);
        var damaged = Patient.Node!.StorePath;
        var term = Patient.Status.Term;
        _scene.Cluster.Members[2].Kill();
        var repair = _scene.Fetch();
        _scene.Donor.Kill();

        _scene.Install(repair).Should().Be(damaged);

        (Patient.Status.Self, Patient.Status.Term).Should().Be((Patient.Id, term));
        Patient.Get("key7").Should().Be("value");
        Patient.Stores.Has(damaged).Should().BeTrue();
    }

    [Fact]
    public void Repair_WhileClientsWriteMoreThanTheLogKeeps_KeepsTheLogUntilTheInstallation()
    {
        var repair = _scene.Fetch();
        _scene.Write("later", count: 1000);

        _scene.Install(repair);

        _scene.Cluster.UntilConverged();
        Patient.Get("later0").Should().Be("value");
        Count(Patient, TraceKind.SnapshotInstalled).Should().Be(0);
    }

    [Fact]
    public void Repair_ThatHasFailed_NoLongerHoldsTheLog()
    {
        var repair = new StoreRepair(_scene.Donor.Id, RepairCause.Damage, history: 0);
        Patient.Node!.Expect(repair);
        _scene.Write("later", count: 300);
        var removals = Count(Patient, TraceKind.WalPrefixRemoved);

        _scene.Cluster.Until(() => Count(Patient, TraceKind.WalPrefixRemoved) > removals, "a shorter log");

        repair.Problem.Should().Be("it has not begun to send its store");
    }

    [Fact]
    public void Donor_BehindTheStartOfTheLog_IsRefused()
    {
        _scene.Cluster.Isolate(_scene.Donor);
        _scene.Cluster.Until(() => _scene.Cluster.Leader() != _scene.Donor, "a leader beside the donor");
        _scene.Write("later", count: 300);
        var repair = _scene.Ask();
        // Only the parts of the store get through, so the donor stays behind.
        _scene.Cluster.Network.Heal();
        _scene.Cluster.Network.Cut(_scene.Cluster.Members[2].Id, _scene.Donor.Id);

        _scene.Cluster.Until(() => !repair.IsUnderWay, "the refusal");

        repair.Problem.Should().StartWith("its store ends at entry");
    }

    [Theory]
    [InlineData(7UL, "")]
    [InlineData(8UL, "the store belongs to another history")]
    public void Donor_IsTakenOnlyFromTheOwnHistory(ulong ownHistory, string problem)
    {
        var command = new Command { MemberAttributes = new MemberAttributes { History = 7 } };
        _scene.Cluster.Leader().Call((node, _) => node.TryPropose(RequestId.None, command.ToByteArray()));
        _scene.Cluster.Until(() => _scene.Donor.Status.History == 7, "a history ID");

        _scene.Fetch(ownHistory).Problem.Should().Be(problem);
    }

    [Fact]
    public void Donor_ThatIsDamagedToo_SendsNoStore_AndLearnsOfItsDamage()
    {
        DamageValue(_scene.Donor, key: 20);

        var repair = _scene.Fetch();

        (repair.Stage, repair.IsSpoiledByDisk).Should().Be((RepairStage.Failed, false));

        _scene.Donor.IsAlive.Should().BeTrue();
        _scene.Donor.Node!.Damage.Should().NotBeNull();
        var sent = _scene.Donor.Traced.Last(static traced => traced.Kind == TraceKind.SnapshotSendFinished);
        sent.Detail.Should().StartWith(CatchUpProblem.LeaderDamaged.Text());
    }

    [Fact]
    public void Store_ThatTheOwnDiskCannotWrite_IsBlamedOnThatDisk()
    {
        Patient.StoreOptions.BeforeCall = static call =>
        {
            if (call == StoreCall.Write)
                throw new StorageException(StorageFailure.Io, "input/output error");
        };

        _scene.Fetch().IsSpoiledByDisk.Should().BeTrue();
    }

    [Fact]
    public void Store_OfAClusterWithOtherTerms_IsNotInstalled()
    {
        var repair = _scene.Fetch();
        var own = Patient.Node!.StorePath;
        Patient.Kill();
        using (var received = Patient.Stores.Open(repair.ReceivedPath))
        {
            var batch = new StoreBatch();
            MetaRecords.PutConsistent(batch, MetaRecords.ReadConsistent(received).Index, Term.Zero);
            received.Write(batch);
            received.Flush();
        }

        repair.TryInstall(Patient.Disk, Patient.Stores, _scene.Options, out _).Should().BeFalse();

        repair.Problem.Should().EndWith("contradicts this member's log");
        Patient.Start();
        Patient.Node!.StorePath.Should().Be(own);
    }

    [Fact]
    public void Store_BehindASnapshotThatTheLogStillLacks_IsNotInstalled()
    {
        var repair = _scene.Fetch();
        var term = Patient.Status.Term;
        Patient.Kill();
        var catalog = StoreCatalog.Open(Patient.Disk, Patient.Stores, _scene.Options.StoreDirectory);
        catalog.BeginLog(new LogIndex(1000), term);

        repair.TryInstall(Patient.Disk, Patient.Stores, _scene.Options, out _).Should().BeFalse();

        repair.Problem.Should().EndWith("this member's log may lack the entries after that");
    }

    [Fact]
    public void Repair_WithoutRoomForASecondStore_DoesNotBegin()
    {
        Patient.Disk.CapacityBytes = Patient.Disk.UsedBytes + (3 * _scene.Options.Wal.SegmentBytes);

        _scene.Fetch().Problem.Should().Contain("no room for a second store");

        Patient.IsAlive.Should().BeTrue();
    }

    [Fact]
    public void DamagedStore_IsKeptUntilTheNextRepair_OrUntilItsRoomIsNeeded()
    {
        var first = _scene.Install(_scene.Fetch());
        _scene.Cluster.UntilConverged();
        var second = _scene.Install(_scene.Fetch());
        _scene.Write("later", count: 100);
        (Patient.Stores.Has(first), Patient.Stores.Has(second)).Should().Be((false, true));

        Patient.Disk.CapacityBytes = Patient.Disk.UsedBytes + (2 * _scene.Options.Wal.SegmentBytes);
        _scene.Write("last", count: 30);

        _scene.Cluster.Until(() => !Patient.Stores.Has(second), "the removal of the damaged store");
    }

    [Fact]
    public void Repairs_BeyondThreeInAWeek_AreRefused_UntilTheWeekIsOverOrTheRecordIsGone()
    {
        RepairRecord On(int day) => new(Patient.Disk, _scene.Options, () => DateTimeOffset.UnixEpoch.AddDays(day));
        for (var day = 0; day < RepairRecord.RepairsMax; day++)
        {
            var record = On(day);
            record.Refusal().Should().BeNull();
            record.Add();
        }

        On(6).Refusal().Should().Contain(On(6).Path);
        On(7).Refusal().Should().BeNull();
        Patient.Disk.Delete(On(3).Path);
        On(3).Refusal().Should().BeNull();
    }

    private static NodeOptions WithShortLog(NodeOptions options) =>
        options with
        {
            FlushAfterEntries = 20,
            CatchUpEntries = 5,
            CompactLogEvery = 5,
            CatchUpBytes = 1 << 10,
        };
}
