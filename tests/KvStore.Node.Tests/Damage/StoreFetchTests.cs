using Google.Protobuf;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using static KvStore.Node.Tests.DamageScene;

namespace KvStore.Node.Tests;

/// <summary>DAMAGE-3. The seeds of DamageFaults add crashes, and members without a store.</summary>
public sealed class StoreFetchTests
{
    private readonly DamageScene _scene = new(members: 3, WithShortLog);

    private TestMember Patient => _scene.Patient;

    [Fact]
    public void Repair_WithoutALeader_GivesASoundStore_AndKeepsTheTermAndTheOldStore()
    {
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
        var repair = new StoreFetch(_scene.Donor.Id, RepairCause.Damage, history: 0);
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

    [Theory]
    [InlineData(StorageFailure.Io, CatchUpProblem.LeaderDamaged, 1)]
    [InlineData(StorageFailure.NoSpace, CatchUpProblem.LeaderDiskFull, 0)]
    public void Donor_ThatCannotCopyItsStore_LooksForDamage_UnlessItsDiskIsFull(
        StorageFailure failure,
        CatchUpProblem problem,
        int scrubs
    )
    {
        var donor = _scene.Donor;
        var earlier = Count(donor, TraceKind.StoreScrubbed);
        donor.StoreOptions.BeforeCall = call =>
        {
            if (call == Simulation.StoreCall.Checkpoint)
                throw new StorageException(failure, "the copy has failed");
        };

        _scene.Ask();
        _scene.Cluster.Run(TimeSpan.FromSeconds(1));

        var sent = donor.Traced.Last(static traced => traced.Kind == TraceKind.SnapshotSendFinished);
        sent.Detail.Should().StartWith(problem.Text());
        Count(donor, TraceKind.StoreScrubbed).Should().Be(earlier + scrubs);
    }

    [Fact]
    public void Donor_ThatIsDamagedToo_SendsNoStore_AndLearnsOfItsDamage()
    {
        DamageValue(_scene.Donor, key: 20);

        var repair = _scene.Fetch();

        repair.Stage.Should().Be(FetchStage.Failed);

        _scene.Donor.IsAlive.Should().BeTrue();
        _scene.Donor.Node!.Damage.Should().NotBeNull();
        var sent = _scene.Donor.Traced.Last(static traced => traced.Kind == TraceKind.SnapshotSendFinished);
        sent.Detail.Should().StartWith(CatchUpProblem.LeaderDamaged.Text());
    }

    [Fact]
    public void Store_ThatIsNamedLikeALeftoverFolder_DoesNotMixWithIt()
    {
        var leftover = _scene.Options.StoreDirectory + "/db-1";
        Patient.Disk.CreateDirectory(leftover);
        Patient.Stores.AddLeftover(leftover, "mleftover"u8);

        _scene.Install(_scene.Fetch());

        Patient.Stores.Contains(Patient.Node!.StorePath, "mleftover"u8).Should().BeFalse();
        Patient.Stores.Contains(leftover, "mleftover"u8).Should().BeTrue("the folder may be somebody's data");
        Patient.Traced.Should().Contain(traced => traced.Kind == TraceKind.StoreUnlisted && traced.Detail == leftover);
    }

    [Fact]
    public void Snapshot_ThatIsNamedLikeALeftoverFolder_DoesNotMixWithIt()
    {
        var leftover = _scene.Options.StoreDirectory + "/db-1";
        Patient.Kill();
        Patient.Disk.CreateDirectory(leftover);
        Patient.Stores.AddLeftover(leftover, "mleftover"u8);
        _scene.Write("later", count: 300);

        Patient.Start();
        _scene.Cluster.UntilConverged();

        Count(Patient, TraceKind.SnapshotInstalled).Should().Be(1);
        Patient.Stores.Contains(Patient.Node!.StorePath, "mleftover"u8).Should().BeFalse();
    }

    /// <summary>The donor repeats its manifest while the lane waits for the disk.</summary>
    [Fact]
    public void Manifest_ThatArrivesTwice_DoesNotEndTheTransfer()
    {
        var repair = _scene.Ask();
        _scene.Cluster.Until(() => repair.Stage != FetchStage.Planned, "an expected store");
        Patient.Process.Hang(TimeSpan.FromSeconds(11), "background");

        _scene.Cluster.Until(() => repair.Stage is FetchStage.Confirmed or FetchStage.Failed, "the end of the fetch");

        repair.Problem.Should().BeEmpty();
    }

    [Fact]
    public void Store_ThatASnapshotHasReplacedMeanwhile_IsNotReplacedAgain()
    {
        var repair = _scene.Fetch();
        Patient.Kill();
        var catalog = StoreCatalog.Open(Patient.Disk, Patient.Stores, _scene.Options.StoreDirectory);
        catalog.Adopt(catalog.Begin());

        repair.TryInstall(Patient.Disk, Patient.Stores, _scene.Options, out _).Should().BeFalse();

        repair.Problem.Should().Be("a snapshot has replaced the store meanwhile");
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

    private static NodeOptions WithShortLog(NodeOptions options) =>
        options with
        {
            FlushAfterEntries = 20,
            CatchUpEntries = 5,
            CompactLogEvery = 5,
            CatchUpBytes = 1 << 10,
        };
}
