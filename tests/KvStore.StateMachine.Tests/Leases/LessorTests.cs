using KvStore.Primitives;

namespace KvStore.StateMachine.Tests;

public sealed class LessorTests : IDisposable
{
    private static readonly TimeSpan _election = TimeSpan.FromSeconds(1);

    private readonly Machine _machine = new();

    public void Dispose() => _machine.Dispose();

    private Lessor Leases => _machine.Leases;

    private Instant Now => _machine.Now;

    [Fact]
    public void Grant_OnAMemberThatIsNotPrimary_NeverExpires()
    {
        // L1: only the leader expires leases.
        _machine.Grant(1, 2);
        ExpiredAt(Now + TimeSpan.FromDays(365)).Should().BeEmpty();
        Leases.Renew(new LeaseId(1), Now, out _).Should().Be(RenewOutcome.NotPrimary);
    }

    [Fact]
    public void Grant_OnThePrimary_ExpiresAfterItsTtl()
    {
        Leases.Promote(Now, _election);
        _machine.Grant(1, 2);
        ExpiredAt(Now + TimeSpan.FromSeconds(2) - new TimeSpan(1)).Should().BeEmpty();
        ExpiredAt(Now + TimeSpan.FromSeconds(2)).Should().Equal(1);
    }

    [Fact]
    public void Expired_NamedOnce_NamedAgainAfterTheRetryTime()
    {
        Leases.Promote(Now, _election);
        _machine.Grant(1, 2);
        var expiry = Now + TimeSpan.FromSeconds(2);
        ExpiredAt(expiry).Should().Equal(1);
        ExpiredAt(expiry + TimeSpan.FromSeconds(2)).Should().BeEmpty();
        ExpiredAt(expiry + TimeSpan.FromSeconds(3)).Should().Equal(1);
        _machine.Revoke(1);
        ExpiredAt(expiry + TimeSpan.FromSeconds(10)).Should().BeEmpty();
    }

    [Fact]
    public void Renew_BeforeExpiry_StartsTheTtlAgain()
    {
        Leases.Promote(Now, _election);
        _machine.Grant(1, 10);
        var later = Now + TimeSpan.FromSeconds(9);
        Leases.Renew(new LeaseId(1), later, out var ttl).Should().Be(RenewOutcome.Renewed);
        ttl.Should().Be(10);
        ExpiredAt(Now + TimeSpan.FromSeconds(18)).Should().BeEmpty();
        ExpiredAt(Now + TimeSpan.FromSeconds(19)).Should().Equal(1);
    }

    [Fact]
    public void Renew_AfterExpiryOrRevocation_IsRefused()
    {
        // L4: an expired or revoked lease cannot be renewed.
        Leases.Promote(Now, _election);
        _machine.Grant(1, 10);
        var late = Now + TimeSpan.FromSeconds(10);
        Leases.Renew(new LeaseId(1), late, out var ttl).Should().Be(RenewOutcome.Expired);
        ttl.Should().Be(0);
        _machine.Revoke(1);
        Leases.Renew(new LeaseId(1), late, out _).Should().Be(RenewOutcome.NotFound);
    }

    [Fact]
    public void Renew_AfterDemotion_IsRefused()
    {
        // L3: a former leader confirms no keep-alive.
        Leases.Promote(Now, _election);
        _machine.Grant(1, 10);
        Leases.Demote();
        Leases.Renew(new LeaseId(1), Now, out _).Should().Be(RenewOutcome.NotPrimary);
        ExpiredAt(Now + TimeSpan.FromDays(1)).Should().BeEmpty();
    }

    [Fact]
    public void Promote_ExtendsEveryLeaseToItsFullTtlAndAnElection()
    {
        // L5: a new leader gives every lease enough time to be renewed.
        _machine.Grant(1, 10);
        Leases.Promote(Now, _election);
        ExpiredAt(Now + TimeSpan.FromSeconds(11) - new TimeSpan(1)).Should().BeEmpty();
        Leases.TryGetExpiry(new LeaseId(1), Now, out var expiry).Should().BeTrue();
        expiry.Should().Be(new LeaseExpiry(new LeaseId(1), 10, TimeSpan.FromSeconds(11)));
    }

    [Fact]
    public void Checkpoint_ThroughThreeLeadersAndARestart_KeepsTheRemainingTtl()
    {
        // L5: without checkpoints, each new leader would reset the lease to its full hour.
        _machine.Grant(1, 3600);
        _machine.Checkpoint(1, 600);
        for (var leader = 0; leader < 3; leader++)
        {
            Leases.Promote(Now, _election);
            Leases.TryGetExpiry(new LeaseId(1), Now, out var expiry).Should().BeTrue();
            expiry.Remaining.Should().Be(TimeSpan.FromSeconds(601));
            Leases.Demote();
            _machine.Restart();
        }
    }

    [Fact]
    public void Checkpoint_AboveTheGrantedTtl_IsCutToIt()
    {
        // L5: the remaining TTL is never greater than the granted one.
        _machine.Grant(1, 10);
        _machine.Checkpoint(1, 99);
        Leases.Promote(Now, TimeSpan.Zero);
        ExpiredAt(Now + TimeSpan.FromSeconds(10)).Should().Equal(1);
    }

    [Fact]
    public void CheckpointsDue_OncePerIntervalForLongLeasesOnly()
    {
        Leases.Promote(Now, _election);
        _machine.Grant(1, 3600);
        _machine.Grant(2, 200);
        DueAt(Now + TimeSpan.FromSeconds(299)).Should().BeEmpty();
        DueAt(Now + TimeSpan.FromSeconds(300)).Should().Equal(new LeaseCheckpointDue(new LeaseId(1), 3300));
        DueAt(Now + TimeSpan.FromSeconds(599)).Should().BeEmpty();
        DueAt(Now + TimeSpan.FromSeconds(600)).Should().Equal(new LeaseCheckpointDue(new LeaseId(1), 3000));
    }

    [Fact]
    public void Renew_WithACheckpointRecordedOrOnItsWay_AsksForOneOfZeroFirst()
    {
        // L5, LS-1: if a checkpoint from before a renewal stayed in effect, the next leader would expire the lease
        // early.
        Leases.Promote(Now, _election);
        _machine.Grant(1, 3600);
        var later = Now + TimeSpan.FromSeconds(300);
        DueAt(later).Should().ContainSingle();
        Leases.Renew(new LeaseId(1), later, out _).Should().Be(RenewOutcome.CheckpointFirst);
        _machine.Checkpoint(1, 3300);
        Leases.Renew(new LeaseId(1), later, out _).Should().Be(RenewOutcome.CheckpointFirst);
        _machine.Checkpoint(1, 0);
        Leases.Renew(new LeaseId(1), later, out _).Should().Be(RenewOutcome.Renewed);
        Leases.Demote();
        Leases.Promote(later, _election);
        Leases.TryGetExpiry(new LeaseId(1), later, out var expiry).Should().BeTrue();
        expiry.Remaining.Should().Be(TimeSpan.FromSeconds(3601));
    }

    [Fact]
    public void RandomLife_AgainstAListOfLeases_ExpiresExactly()
    {
        var prng = new Prng(5);
        var expiries = new Dictionary<long, Instant>();
        Leases.Promote(Now, _election);
        for (var i = 0; i < 5000; i++)
        {
            var lease = prng.Between(1, 40);
            switch (prng.Below(4))
            {
                case 0 when !expiries.ContainsKey(lease):
                    _machine.Grant(lease, prng.Between(1, 100));
                    expiries[lease] = Now + TimeSpan.FromSeconds(Ttl(lease));
                    break;
                case 1 when expiries.TryGetValue(lease, out var expiry) && expiry > Now:
                    Leases.Renew(new LeaseId(lease), Now, out _).Should().Be(RenewOutcome.Renewed);
                    var renewed = Now + TimeSpan.FromSeconds(Ttl(lease));
                    expiries[lease] = renewed > expiry ? renewed : expiry;
                    break;
                case 2 when prng.Chance(1, 5) && expiries.Remove(lease):
                    _machine.Revoke(lease);
                    break;
                default:
                    _machine.Now += TimeSpan.FromMilliseconds(prng.Between(0, 800));
                    var expected = expiries.Where(pair => pair.Value <= Now).Select(pair => pair.Key).Order().ToList();
                    ExpiredAt(Now).Order().Should().Equal(expected);
                    foreach (var expired in expected)
                    {
                        _machine.Revoke(expired);
                        expiries.Remove(expired);
                    }

                    break;
            }
        }
    }

    [Fact]
    public void CheckpointsDue_ForALeaseOfAnEarlierTerm_BeginAnewAtEachPromotion()
    {
        _machine.Grant(1, 3600);
        Leases.Promote(Now, _election);
        DueAt(Now + TimeSpan.FromSeconds(300)).Should().Equal(new LeaseCheckpointDue(new LeaseId(1), 3301));
        Leases.Demote();
        Leases.Promote(Now + TimeSpan.FromSeconds(400), _election);
        DueAt(Now + TimeSpan.FromSeconds(699)).Should().BeEmpty();
        DueAt(Now + TimeSpan.FromSeconds(700)).Should().Equal(new LeaseCheckpointDue(new LeaseId(1), 3301));
    }

    [Fact]
    public void CopyTtls_HasEachLeaseThatExists()
    {
        // The lease table allocates memory in slabs, and these 1,024 leases fill exactly one slab.
        for (var lease = 1; lease <= 1024; lease++)
            Leases.Grant(new LeaseId(lease), 10 * lease, Now);
        _machine.Revoke(1);
        Leases
            .CopyTtls()
            .Select(static lease => (lease.Id.Value, lease.TtlSeconds))
            .Order()
            .Should()
            .Equal(Enumerable.Range(2, 1023).Select(static id => ((long)id, 10L * id)));
    }

    [Fact]
    public void CheckpointsDue_ForALeaseThatWasGrantedAgain_CountFromTheNewGrant()
    {
        Leases.Promote(Now, _election);
        _machine.Grant(1, 3600);
        _machine.Revoke(1);
        _machine.Now += TimeSpan.FromSeconds(100);
        _machine.Grant(1, 3600);
        DueAt(Now + TimeSpan.FromSeconds(299)).Should().BeEmpty();
    }

    [Fact]
    public void MillionLeases_ExpiringAtOnce_AreNamedInBoundedSlices()
    {
        // L10: the test counts work instead of timing it. Each call returns one slice of 1,000 leases, and 1,000 calls
        // return all leases.
        const int count = 1_000_000;
        var lessor = new Lessor(new LessorOptions());
        for (var lease = 1; lease <= count; lease++)
            lessor.Grant(new LeaseId(lease), 10, Now);
        lessor.Promote(Now, _election);
        var expiry = Now + TimeSpan.FromSeconds(11);
        var slice = new LeaseId[1000];
        var named = new HashSet<LeaseId>();
        for (var i = 0; i < count / slice.Length; i++)
        {
            lessor.Expired(expiry, slice).Should().Be(slice.Length);
            named.UnionWith(slice);
        }

        named.Should().HaveCount(count);
        lessor.Expired(expiry, slice).Should().Be(0);
    }

    private long Ttl(long lease)
    {
        Leases.TryGetTtl(new LeaseId(lease), out var ttl).Should().BeTrue();
        return ttl;
    }

    private List<long> ExpiredAt(Instant now)
    {
        var leases = new LeaseId[100];
        var count = Leases.Expired(now, leases);
        return [.. leases[..count].Select(lease => lease.Value)];
    }

    private List<LeaseCheckpointDue> DueAt(Instant now)
    {
        var due = new LeaseCheckpointDue[100];
        var count = Leases.CheckpointsDue(now, due);
        return [.. due[..count]];
    }
}
