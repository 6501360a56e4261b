using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.StateMachine.Tests;

public sealed class LeaseApplierTests : IDisposable
{
    private readonly Machine _machine = new();

    public void Dispose() => _machine.Dispose();

    [Fact]
    public void Grant_AnswersIdAndTtl()
    {
        var reply = _machine.Grant(77, 30);
        LeaseGrantResponse.Parser.ParseFrom(reply.Body.Span).Should().Be(new LeaseGrantResponse { ID = 77, TTL = 30 });
        reply.Revision.Value.Should().Be(1);
    }

    [Theory]
    [InlineData(1, 9_000_000_000, null)]
    [InlineData(1, 9_000_000_001, "etcdserver: too large lease TTL")]
    [InlineData(0, 10, "etcdserver: requested lease not found")]
    [InlineData(-5, 10, null)]
    [InlineData(9, 10, "etcdserver: lease already exists")]
    [InlineData(9, 9_000_000_001, "etcdserver: too large lease TTL")]
    [InlineData(3, 0, null)]
    [InlineData(3, -1, null)]
    public void Grant_IdsAndTtls_AsEtcd(long lease, long ttl, string? refusal)
    {
        // L9: lease IDs and TTLs have the same limits as in etcd.
        _machine.Grant(9, 10);
        (_machine.Grant(lease, ttl).Error?.Text).Should().Be(refusal);
    }

    [Theory]
    [InlineData(10, 100, 2)]
    [InlineData(50, 100, 8)]
    [InlineData(10, 20, 1)]
    public void TtlSecondsMin_IsThreeHalvesOfAnElectionInWholeSeconds(int ticks, int tickMillis, long expected) =>
        LeaseRules.TtlSecondsMin(ticks, TimeSpan.FromMilliseconds(tickMillis)).Should().Be(expected);

    [Fact]
    public void Resolve_RaisesTheTtlAndChoosesAPositiveId()
    {
        LeaseRules
            .Resolve(new LeaseGrantFields(-3, default), 2, 5)
            .Should()
            .Be(new LeaseGrantFields(2, new LeaseId(5)));
        LeaseRules
            .Resolve(new LeaseGrantFields(9, default), 2, 1UL << 63)
            .Should()
            .Be(new LeaseGrantFields(9, new LeaseId(1)));
        LeaseRules
            .Resolve(new LeaseGrantFields(9, new LeaseId(-4)), 2, 5)
            .Should()
            .Be(new LeaseGrantFields(9, new LeaseId(-4)));
    }

    [Fact]
    public void Revoke_DeletesTheKeysInOneRevisionInKeyOrder()
    {
        // L7: all members must delete a lease's keys in the same order.
        _machine.Grant(1, 10);
        foreach (var key in new[] { "c", "a", "d", "b" })
            _machine.Put(key, "v", 1);
        _machine.Put("free", "v");
        _machine.CommitsEachEntry = false;
        var reply = _machine.Revoke(1);
        var batch = _machine.Applier.Commit();

        reply.Error.Should().BeNull();
        reply.Revision.Value.Should().Be(7);
        batch
            .Events.ToArray()
            .Select(change => System.Text.Encoding.UTF8.GetString(change.Key.Span))
            .Should()
            .Equal("a", "b", "c", "d");
        Assert.All(batch.Events.ToArray(), change => change.Revision.Main.Value.Should().Be(7));
        _machine.RangeDone("\0", "\0").Count.Should().Be(1);
    }

    [Fact]
    public void Revoke_WithoutKeys_ConsumesNoRevision()
    {
        _machine.Grant(1, 10);
        _machine.Revoke(1).Revision.Value.Should().Be(1);
        _machine.Revoke(1).Error.Should().Be(EtcdErrors.LeaseNotFound);
    }

    [Fact]
    public void Put_WithAnotherLeaseOrNone_Reattaches()
    {
        // L7, L8: a put moves the key to its new lease or detaches it, and a restart finds the same attachments.
        _machine.Grant(1, 10);
        _machine.Grant(2, 10);
        _machine.Put("a", "v", 1);
        _machine.Put("b", "v", 1);
        _machine.Put("a", "v", 2);
        _machine.Put("b", "v");
        _machine.KeysOf(1).Should().BeEmpty();
        _machine.KeysOf(2).Should().Equal("a");
        _machine.Restart();
        _machine.KeysOf(1).Should().BeEmpty();
        _machine.KeysOf(2).Should().Equal("a");
        _machine.Delete("a");
        _machine.KeysOf(2).Should().BeEmpty();
    }

    [Fact]
    public void Put_UnknownLease_ChangesNothing()
    {
        // L8: a put with an unknown lease fails, and consumes no revision.
        var reply = _machine.Apply(CommandKind.Put, new PutRequest { Key = Machine.Bytes("a"), Lease = 5 });
        reply.Error.Should().Be(EtcdErrors.LeaseNotFound);
        reply.Revision.Value.Should().Be(1);
        _machine.RangeDone("a").Count.Should().Be(0);
    }

    [Fact]
    public void Checkpoint_OfALeaseThatIsGone_IsIgnored() => _machine.Checkpoint(5, 10).Error.Should().BeNull();
}
