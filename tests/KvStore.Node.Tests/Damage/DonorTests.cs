using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using static KvStore.Node.Tests.DamageScene;

namespace KvStore.Node.Tests;

/// <summary>DAMAGE-5: each reason for which a running member keeps its store to itself.</summary>
public sealed class DonorTests
{
    private readonly DamageScene _scene = new(members: 3);

    private TestMember Member => _scene.Donor;

    private MemberId Asker => _scene.Patient.Id;

    private MemberId Third => _scene.Cluster.Members[2].Id;

    private AgreementFile File => new(Member.Disk, _scene.Options);

    [Fact]
    public void Member_ThatAgrees_SendsItsStore()
    {
        Compare(Third, differs: false);

        Ask().Should().BeNull();

        _scene.Cluster.Until(() => Count(Member, TraceKind.SnapshotSendStarted) == 1, "a transfer");
    }

    [Fact]
    public void Member_ThatIsFenced_Refuses()
    {
        Compare(Third, differs: false);
        Member.Node!.Halt();

        Ask().Should().Be("it is fenced");
    }

    [Fact]
    public void Member_WhoseReadHasFailed_Refuses()
    {
        Compare(Third, differs: false);
        Member.KnownDamage.OnReadFailed(Member.Node!.StorePath, new Platform.StorageException("failed"));

        Ask().Should().Be("its store is damaged, too");
    }

    [Fact]
    public void Member_ThatAnAlarmNames_Refuses()
    {
        Compare(Third, differs: false);
        var alarm = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Activate,
            MemberID = Member.Id.Value,
            Alarm = AlarmType.Corrupt,
        };
        _scene.Cluster.AwaitOk(
            Member,
            Member.Propose(CommandKind.Alarm, Google.Protobuf.MessageExtensions.ToByteArray(alarm))
        );

        Ask().Should().Be("its data may be wrong");
    }

    [Fact]
    public void Member_ThatIsNotCompared_Refuses_UntilBothOthersNeedAStore()
    {
        var donor = new Donor(Member.Node!);

        donor.TrySend(Asker).Should().Contain("has not been compared");
        donor.TrySend(Third).Should().BeNull();
        donor.TrySend(Asker).Should().BeNull();
    }

    [Fact]
    public void Member_ThatWasSeenToDiffer_RefusesAfterACutOfPower_UntilItIsSeenToAgree()
    {
        Compare(Asker, differs: true);
        Compare(Third, differs: true);
        Member.LosePower();
        Member.Start();
        var donor = new Donor(Member.Node!);

        donor.TrySend(Third).Should().Be("its data may be wrong");
        donor.TrySend(Asker).Should().Be("its data may be wrong");
        Compare(Third, differs: false, index: 9);
        donor.TrySend(Asker).Should().Be("its data may be wrong", "that entry is from before the difference");
        Compare(Third, differs: false, index: 11);
        donor.TrySend(Asker).Should().BeNull();
    }

    [Fact]
    public void Member_ThatSeesANewDifference_Refuses_UntilItSeesAnAgreementAgain()
    {
        Compare(Asker, differs: false);
        Compare(Third, differs: true);

        Ask().Should().Be("its data may be wrong");
        Compare(Asker, differs: false);
        Compare(Third, differs: true);
        Ask().Should().BeNull();
    }

    [Fact]
    public void Agreement_ThatHasEndedOnAFullDisk_IsNotFoundAfterARestart()
    {
        Compare(Third, differs: false);
        Member.Disk.CapacityBytes = 0;

        Compare(Third, differs: true);

        new PeerAgreements(File).With(Third).Should().Be(Agreement.Unknown);
        Member.Disk.CapacityBytes = long.MaxValue;
        Compare(Third, differs: true);
        new PeerAgreements(File).With(Third).Should().Be(Agreement.Differs);
    }

    [Fact]
    public void File_WithAnyFlippedBit_CountsAsNoComparison()
    {
        Compare(Third, differs: true);
        for (var bit = 0; bit < 8 * Member.Disk.ReadAll(File.Path).Length; bit++)
        {
            Member.Disk.FlipBit(File.Path, bit / 8, bit % 8);
            new PeerAgreements(File).Verdicts.Should().BeEmpty();
            Member.Disk.FlipBit(File.Path, bit / 8, bit % 8);
        }
    }

    private void Compare(MemberId voter, bool differs, ulong index = 10) =>
        Member.Node!.Agreements.Record(voter, new DigestVerdict(new LogIndex(index), differs), removed: []);

    private string? Ask() => new Donor(Member.Node!).TrySend(Asker);
}
