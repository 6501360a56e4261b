using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>
/// After a compaction, a sweep deletes the old versions in steps, with pauses between them. A defragmentation waits for
/// that sweep, and makes it skip the pauses.
/// </summary>
public sealed class DefragmentedSweepTests
{
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(20);

    private readonly HashSet<RequestId> _gone = [];
    private readonly TestCluster _cluster;
    private readonly TestMember _member;

    public DefragmentedSweepTests()
    {
        _cluster = TestCluster.Found(1, seed: 7, options =>
            options with
            {
                SweepVersionsMax = 1,
                SweepPause = _pause,
                Applier = options.Applier with { IsAwaitedHere = request => !_gone.Contains(request) },
            }
        );
        _member = _cluster.Leader();
        for (var i = 0; i < 10; i++)
            _cluster.AwaitOk(_member, _member.Put("a", "1"));
    }

    [Fact]
    public void Defragmentation_CutsThePauseShort_AndTheNextCompactionHasItsOwn()
    {
        _cluster.AwaitOk(_member, Compact(11, physical: false));
        // Run until the compaction, which deletes old versions in steps, is in its first pause.
        _cluster.Run(TimeSpan.FromSeconds(1));
        var begun = _cluster.World.Now;
        _cluster.AwaitOk(_member, AwaitSweep());
        (_cluster.World.Now - begun)
            .Should()
            .BeGreaterThanOrEqualTo(TimeSpan.Zero)
            .And.BeLessThanOrEqualTo(TimeSpan.FromSeconds(1));

        // The next compaction pauses twice, once for each step. Its first step deletes the only old version, and its
        // second step finds nothing left.
        _cluster.AwaitOk(_member, _member.Put("a", "2"));
        var next = Compact(12, physical: true);
        _cluster.Run(1.9 * _pause);
        _member.Answers.TryGet(next, out _).Should().BeFalse();
        _cluster.AwaitOk(_member, next);
    }

    [Fact]
    public void Defragmentation_WhoseCallerHasGone_LeavesThePausesAsTheyWere()
    {
        var compaction = Compact(11, physical: true);
        _cluster.Run(TimeSpan.FromSeconds(1));
        _gone.Add(AwaitSweep());
        _cluster.Run(1.9 * _pause);
        _member.Answers.TryGet(compaction, out _).Should().BeFalse();
        // A second defragmentation skips the pauses between the compaction's steps, so the compaction completes too.
        _cluster.AwaitOk(_member, AwaitSweep());
        _cluster.AwaitOk(_member, compaction);
    }

    private RequestId AwaitSweep() => _member.Call(static (node, id) => node.TryAsk(id, NodeRequest.AwaitSweep));

    private RequestId Compact(long revision, bool physical) =>
        _member.Propose(
            CommandKind.Compaction,
            new CompactionRequest { Revision = revision, Physical = physical }.ToByteArray()
        );
}
