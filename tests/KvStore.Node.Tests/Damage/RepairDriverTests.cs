using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;
using static KvStore.Node.Tests.DamageScene;

namespace KvStore.Node.Tests;

/// <summary>
/// DAMAGE-3 and DAMAGE-4 on a running member. The seeds of DamageFaults add crashes and storeless members.
/// </summary>
public sealed class RepairDriverTests
{
    private readonly DamageScene _scene = new(members: 3);
    private readonly List<string> _reports = [];
    private readonly RepairRecord _record;
    private readonly RepairDriver _driver;
    private DateTimeOffset _today = DateTimeOffset.UnixEpoch;
    private Action? _onAsked;
    private int _asked;

    public RepairDriverTests()
    {
        _record = new RepairRecord(Patient.Disk, _scene.Options, () => _today);
        _driver = new RepairDriver(Patient.Node!, Patient.KnownDamage, Patient.Node!.Agreements, _record, static () =>
            0
        );
    }

    private TestMember Patient => _scene.Patient;

    [Fact]
    public void LastingDamage_IsRepaired_AndCounted()
    {
        _scene.DamagePatient();

        _scene.Install(RunUntil<RepairStep.Install>().Fetch);

        Patient.Get("key7").Should().Be("value");
        _record.Count.Should().Be(1);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Difference_ThatIsSeenAfterTheSurvey_EndsTheFetch(bool isDonorAsked)
    {
        _scene.DamagePatient();
        CarryOut(RunUntil<RepairStep.Survey>());
        if (isDonorAsked)
            CarryOut(RunUntil<RepairStep.Ask>());

        var verdict = new DigestVerdict(new LogIndex(10), Differs: true);
        Patient.Node!.Agreements.Record(_scene.Donor.Id, verdict, removed: []);

        RunUntil<RepairStep.Report>().Problem.Should().Contain("its data was seen to differ");
        _asked.Should().Be(isDonorAsked ? 1 : 0);
    }

    [Fact]
    public void OneFailedRead_AsksNoPeer()
    {
        FailReads(count: 1);

        RunUntil<RepairStep.Keep>();

        _asked.Should().Be(0);
    }

    [Fact]
    public void Errors_ThatSpoilSeveralTransfers_CostNoRepair()
    {
        FailReads(count: int.MaxValue);
        _onAsked = () => Patient.Stores.PassingErrors = _asked > RepairRules.RepairsPerWeekMax ? 0 : int.MaxValue;
        var own = Patient.Node!.StorePath;

        RunUntil<RepairStep.Keep>();

        _asked.Should().BeGreaterThan(RepairRules.RepairsPerWeekMax);
        _record.Load();
        (_record.Count, Patient.Node.StorePath).Should().Be((0, own));
    }

    [Fact]
    public void Damage_ThatPassesDuringTheTransfer_KeepsTheStore_AndRemovesTheReceivedOne()
    {
        _scene.DamagePatient();
        _onAsked = Patient.Stores.Mend;

        RunUntil<RepairStep.Keep>();
        _scene.Cluster.Run(TimeSpan.FromSeconds(1));

        Patient
            .Traced.Should()
            .Contain(static traced => traced.Kind == TraceKind.SnapshotReceiveFinished && traced.Detail == "");
        Patient.Stores.Has(_scene.Options.StoreDirectory + "/db-1").Should().BeFalse();
        _record.Count.Should().Be(0);
    }

    [Fact]
    public void Errors_OfOnlyTheOwnStore_ThatLastSomeSeconds_CostNoRepair()
    {
        var sector = new SimulatedDamage(DamageKind.SlowSector, ValueKey(Patient, 7));
        Patient.Stores.Damage(Patient.Node!.StorePath, sector);
        _scene.Cluster.World.After(TimeSpan.FromSeconds(5), Patient.Stores.Mend);
        Invoking(() => Patient.Get("key7")).Should().Throw<StorageException>();

        RunUntil<RepairStep.Keep>();

        _asked.Should().Be(1);
    }

    [Fact]
    public void LastReading_WithoutDescriptors_EndsTheFetch_AndSaysWhy()
    {
        _scene.DamagePatient();
        _scene.OnScanStep = member =>
        {
            if (member == Patient && Count(Patient, TraceKind.SnapshotReceiveFinished) > 0)
                throw new StorageException(StorageFailure.TooManyFiles, "too many open files");
        };

        RunUntil<RepairStep.Report>().Problem.Should().EndWith("a last time: too many open files");
    }

    [Fact]
    public void BadSector_IsReadOnlyOnceMoreAfterThePeerIsAsked_AlsoForAHash()
    {
        Patient.Stores.Damage(
            Patient.Node!.StorePath,
            new SimulatedDamage(DamageKind.SlowSector, ValueKey(Patient, 7))
        );
        Patient.KnownDamage.AskForPass();
        var reads = 0;
        _onAsked = () =>
        {
            Patient.StoreOptions.OnSlowRead = () => reads++;
            Patient.StoreOptions.ReadFailed = (_, _) => reads++;
            Patient.Call(static (node, id) => node.TryAsk(id, new NodeRequest.HashKv(Revision.Zero)));
            _scene.Donor.Process.Hang(TimeSpan.FromSeconds(15), "background");
        };

        RunUntil<RepairStep.Install>();

        (_asked, reads).Should().Be((1, 1));
    }

    [Fact]
    public void Transfer_WhoseLaneHangs_TimesOut_AndIsTriedAgain()
    {
        _scene.DamagePatient();
        _onAsked = () => Patient.Process.Hang(TimeSpan.FromSeconds(_asked == 1 ? 90 : 0), "background");

        RunUntil<RepairStep.Install>();

        _reports[0].Should().EndWith("the transfer has stalled; check this member's disk");
    }

    [Fact]
    public void Repairs_BeyondThreeInAWeek_WaitUntilTheWeekIsOver()
    {
        for (var day = 0; day < RepairRules.RepairsPerWeekMax; day++)
        {
            _today = DateTimeOffset.UnixEpoch.AddDays(day);
            _record.Add();
        }

        _today = DateTimeOffset.UnixEpoch.AddDays(6);
        _scene.DamagePatient();

        RunUntil<RepairStep.Report>().Problem.Should().Contain(_record.Path);
        _today = DateTimeOffset.UnixEpoch.AddDays(7);
        RunUntil<RepairStep.Install>();
    }

    [Fact]
    public void Takeover_FetchesTheStoreOfTheMajority_AndCountsNoRepair()
    {
        _driver.BeginRoundAmong([_scene.Donor.Id]);

        RunUntil<RepairStep.Install>().Fetch.Cause.Should().Be(RepairCause.Takeover);

        _record.Count.Should().Be(0);
    }

    [Fact]
    public void Takeover_AsksNoPeerOutsideTheMajority_AndEndsAfterOneRound()
    {
        _driver.BeginRoundAmong([new MemberId(99)]);

        RunUntil<RepairStep.GiveUp>().Problem.Should().EndWith("its state is not the majority's");

        _asked.Should().Be(0);
    }

    private void FailReads(int count)
    {
        Patient.Stores.PassingErrors = count;
        Invoking(() => Patient.Get("key7")).Should().Throw<StorageException>();
    }

    /// <summary>Carries out the driver's steps, and fails on a last step of another kind.</summary>
    private TStep RunUntil<TStep>()
        where TStep : RepairStep
    {
        var due = _scene.Cluster.World.Now + TimeSpan.FromMinutes(3);
        while (true)
        {
            var step = _driver.Next(Patient.Process.Now);
            if (step is TStep wanted)
                return wanted;
            step.Should().NotBeOfType<RepairStep.Install>();
            (_scene.Cluster.World.Now < due).Should().BeTrue("the driver must reach a step {0}", typeof(TStep).Name);
            CarryOut(step);
            _scene.Cluster.Run(TestMember.TickInterval);
        }
    }

    private void CarryOut(RepairStep step)
    {
        switch (step)
        {
            case RepairStep.Survey:
                var donor = new DonorFacts(_scene.Donor.Id)
                {
                    IsConnected = true,
                    Agreement = Agreement.Agrees,
                    Digest = [],
                };
                _driver.OnSurveyed([donor]);
                break;
            case RepairStep.Ask:
                _asked++;
                _onAsked?.Invoke();
                _scene.Donor.Call(
                    (node, id) => node.TryAsk(id, new NodeRequest.SendStore(Patient.Id, node.Status.Term))
                );
                break;
            case RepairStep.Report report:
                _reports.Add(report.Problem);
                break;
        }
    }
}
