using KvStore.Protocol;

namespace KvStore.StateMachine.Tests;

public sealed class CompactionTests : IDisposable
{
    private readonly Machine _machine = new();

    public void Dispose() => _machine.Dispose();

    [Fact]
    public void Compact_BoundsAreThoseOfEtcd()
    {
        // M11: a compaction must be after the previous compaction, and not in the future.
        _machine.Put("a", "1");
        _machine.Put("a", "2");
        _machine.Compact(-1).Error.Should().Be(EtcdErrors.Compacted);
        _machine.Compact(4).Error.Should().Be(EtcdErrors.FutureRevision);
        _machine.Compact(0).Error.Should().BeNull();
        _machine.Compact(3).Error.Should().BeNull();
        _machine.Compact(3).Error.Should().Be(EtcdErrors.Compacted);
        _machine.Compact(2).Error.Should().Be(EtcdErrors.Compacted);
        _machine.Compact(0).Error.Should().Be(EtcdErrors.Compacted);
        _machine.RangeDone("a", revision: 3).Count.Should().Be(1);
    }

    [Fact]
    public void PhysicalCompact_IsAnsweredAfterItsSweep()
    {
        _machine.Put("a", "1");
        _machine.Put("a", "2");
        _machine.Compact(2).AnswerAfterSweepOf.Value.Should().Be(0);
        var reply = _machine.Compact(3, physical: true);
        (reply.AnswerAfterSweepOf.Value, reply.Revision.Value).Should().Be((3, 3));
        _machine.Keys.Sweep.Finished.Should().BeLessThan(reply.AnswerAfterSweepOf);
        _machine.SweepAll();
        _machine.Keys.Sweep.Finished.Should().BeGreaterThanOrEqualTo(reply.AnswerAfterSweepOf);
        _machine.Compact(3, physical: true).AnswerAfterSweepOf.Value.Should().Be(0);
    }
}
