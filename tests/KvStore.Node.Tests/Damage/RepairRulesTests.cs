using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

public sealed class RepairRulesTests
{
    private const string MayBeWrong = "its data may be wrong";
    private const string Differed = "its data was seen to differ from this member's";
    private const string NotCompared = "its data has not been compared with that of the other members yet";

    private static readonly OwnStoreFacts _sound = new()
    {
        IsFenced = false,
        IsDamaged = false,
        IsSuspected = false,
        IsVoter = true,
        HasAskerAgreed = false,
        OtherVoters = [],
    };

    [Theory]
    [InlineData(StorageFailure.Io, 0, true, AfterFailure.StartAgain)]
    [InlineData(StorageFailure.Corrupt, 0, true, AfterFailure.StartAgain)]
    [InlineData(StorageFailure.Io, 0, false, AfterFailure.StartAgain)]
    [InlineData(StorageFailure.Io, 1, true, AfterFailure.Examine)]
    [InlineData(StorageFailure.Corrupt, 1, true, AfterFailure.Examine)]
    [InlineData(StorageFailure.Corrupt, 1, false, AfterFailure.Exit)]
    [InlineData(StorageFailure.Io, 2, true, AfterFailure.Exit)]
    [InlineData(StorageFailure.Corrupt, 2, true, AfterFailure.Fetch)]
    [InlineData(StorageFailure.Corrupt, 3, true, AfterFailure.Exit)]
    public void FailureOfTheStore_IsTriedAgain_BeforeAPeerIsAsked(
        StorageFailure kind,
        int earlier,
        bool mayHaveDonor,
        AfterFailure next
    )
    {
        var failure = new StorageException(kind, "failed") { IsStoreDamage = true };

        RepairRules.Decide(failure, [.. Enumerable.Repeat(failure, earlier)], mayHaveDonor).Should().Be(next);
    }

    [Fact]
    public void FailureOfTheLog_EndsTheProcess() =>
        RepairRules
            .Decide(new StorageException("failed"), earlier: [], mayHaveDonor: true)
            .Should()
            .Be(AfterFailure.Exit);

    [Fact]
    public void ThirdFailure_ThatIsNotTheSecondAgain_ProvesNoDamage()
    {
        static StorageException Corrupt(string place) => new(StorageFailure.Corrupt, place) { IsStoreDamage = true };

        RepairRules
            .Decide(Corrupt("b"), [Corrupt("a"), Corrupt("a")], mayHaveDonor: true)
            .Should()
            .Be(AfterFailure.Exit);
    }

    [Theory]
    [InlineData(3600, true, AfterFailure.StartAgain)]
    [InlineData(3600, false, AfterFailure.Examine)]
    [InlineData(1, true, AfterFailure.Examine)]
    public void Failures_AddUp_UnlessTheMemberHasRunAndScrubbedBetweenThem(
        int seconds,
        bool wasScrubbed,
        AfterFailure second
    )
    {
        var failure = new StorageException("failed") { IsStoreDamage = true };
        var failures = new FailedStarts();
        var scene = new DamageScene(members: 3);
        var disk = scene.Patient.Disk;
        new IdentityFile(disk, scene.Options).Write(new Introduction { Others = { new Acquaintance() } });
        AfterFailure FailAfter(int served) => failures.Add(failure, TimeSpan.FromSeconds(served), disk, scene.Options);
        FailAfter(0);
        var damage = new KnownDamage();
        failures.OnStarting(damage);
        if (wasScrubbed)
            damage.OnScrubbed();

        FailAfter(seconds).Should().Be(second);

        failures.OnFetched();
        FailAfter(0).Should().Be(AfterFailure.StartAgain);
    }

    [Fact]
    public void FailureOfTheStore_WithAnUnreadableIdentity_StartsAgainOnce_AndThenExits()
    {
        var failure = new StorageException("failed") { IsStoreDamage = true };
        var failures = new FailedStarts();
        var scene = new DamageScene(members: 3);
        var disk = scene.Patient.Disk;
        new IdentityFile(disk, scene.Options).Write(new Introduction { Others = { new Acquaintance() } });
        disk.BadSector = (scene.Options.MemberDirectory + "/identity", 0);

        failures.Add(failure, TimeSpan.Zero, disk, scene.Options).Should().Be(AfterFailure.StartAgain);
        failures.Add(failure, TimeSpan.Zero, disk, scene.Options).Should().Be(AfterFailure.Exit);
    }

    [Fact]
    public void Donor_ThatIsFencedDamagedOrSuspected_Refuses()
    {
        RepairRules.RefusalToGive(_sound).Should().BeNull();
        RepairRules.RefusalToGive(_sound with { IsFenced = true }).Should().Be("it is fenced");
        RepairRules.RefusalToGive(_sound with { IsDamaged = true }).Should().Be("its store is damaged, too");
        RepairRules.RefusalToGive(_sound with { IsSuspected = true }).Should().Be(MayBeWrong);
    }

    /// <summary>
    /// Each letter is another voter, which agrees (a), differs (d) or is not compared (u). A capital letter has asked
    /// for a store, and the first one asks now.
    /// </summary>
    [Theory]
    [InlineData("Aa", true, null)]
    [InlineData("Au", true, null)]
    [InlineData("Ad", true, null)]
    [InlineData("Ua", true, null)]
    [InlineData("UU", true, null)]
    [InlineData("U", true, null)]
    [InlineData("Uu", true, NotCompared)]
    [InlineData("Ud", true, MayBeWrong)]
    [InlineData("DD", true, MayBeWrong)]
    [InlineData("DU", true, MayBeWrong)]
    [InlineData("Uauu", true, NotCompared)]
    [InlineData("Uaau", true, null)]
    [InlineData("Auu", true, null)]
    [InlineData("Aduu", true, MayBeWrong)]
    [InlineData("Addd", true, MayBeWrong)]
    [InlineData("U", false, null)]
    [InlineData("Aau", false, null)]
    [InlineData("Da", false, MayBeWrong)]
    public void Donor_Gives_OnlyIfThoseThatAgreeOutnumberTheRest(string voters, bool isVoter, string? refusal)
    {
        var others = voters.Select(static letter => (AgreementOf(char.ToLowerInvariant(letter)), char.IsUpper(letter)));

        RepairRules
            .RefusalToGive(
                _sound with
                {
                    IsVoter = isVoter,
                    HasAskerAgreed = voters[0] == 'A',
                    OtherVoters = [.. others],
                }
            )
            .Should()
            .Be(refusal);
    }

    /// <summary>The donor's digest is 1. Each digit is the digest of another voter, or 0 if it has none.</summary>
    [Theory]
    [InlineData('u', "0", null)]
    [InlineData('a', "2", null)]
    [InlineData('d', "0", Differed)]
    [InlineData('d', "2", Differed)]
    [InlineData('d', "100", Differed)]
    [InlineData('d', "1", null)]
    public void Peer_IsAsked_UnlessItHasDiffered_AndHasNoMajority(char agreement, string digests, string? refusal)
    {
        var donor = Peer(1, digest: 1) with { Agreement = AgreementOf(agreement) };
        var others = digests.Select(static (digit, i) => Peer(2 + i, (uint)(digit - '0')));

        RepairRules.RefusalToAsk(donor, [donor, .. others]).Should().Be(refusal);
    }

    [Fact]
    public void Learner_IsNoWitness()
    {
        var donor = Peer(1, digest: 1) with { Agreement = Agreement.Differs };

        RepairRules
            .RefusalToAsk(donor, [donor, Peer(2, digest: 2), Peer(3, digest: 1) with { IsLearner = true }])
            .Should()
            .Be(Differed);
    }

    [Fact]
    public void Agreements_WithPeersThatDifferNow_CountForNeither()
    {
        var donor = Peer(1, digest: 1) with { Agreement = Agreement.Agrees };
        var other = Peer(2, digest: 2) with { Agreement = Agreement.Agrees };

        RepairRules.RefusalToAsk(donor, [donor, other]).Should().StartWith("it differs from another member now");
    }

    [Fact]
    public void Peer_ThatIsStoreless_IsNotAsked() =>
        RepairRules.RefusalToAsk(Peer(1, 0) with { IsStoreless = true }, []).Should().Be("it waits for a store, too");

    [Fact]
    public void Peer_ThatIsNotConnected_IsNotAsked() =>
        RepairRules
            .RefusalToAsk(Peer(1, digest: 1) with { IsConnected = false }, [])
            .Should()
            .Be("it is not connected");

    [Fact]
    public void Followers_AreAskedBeforeTheLeader_AndLearnersLast()
    {
        DonorFacts[] peers = [Peer(1, 1) with { IsLearner = true }, Peer(2, 1) with { IsLeader = true }, Peer(3, 1)];

        RepairRules.InOrderOfAsking(peers).Should().Equal(Enumerable.Reverse(peers));
    }

    private static Agreement AgreementOf(char letter) =>
        letter switch
        {
            'a' => Agreement.Agrees,
            'd' => Agreement.Differs,
            _ => Agreement.Unknown,
        };

    private static DonorFacts Peer(int id, uint digest) =>
        new(new MemberId((ulong)id))
        {
            IsConnected = true,
            Agreement = Agreement.Unknown,
            Digest = digest == 0 ? [] : [new DigestPoint(new LogIndex(8), digest)],
        };
}
