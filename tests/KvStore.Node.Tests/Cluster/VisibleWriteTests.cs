using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>
/// A write becomes visible only after a majority has it on disk. It becomes visible even if its caller has gone.
/// </summary>
public sealed class VisibleWriteTests
{
    /// <summary>
    /// M15: all members lose power as soon as any member can serve a new value. Whichever majority restarts must still
    /// have that value.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void Value_ThatAnyMemberServes_IsOnTheDisksOfAMajority(int lost)
    {
        for (var seed = 1UL; seed <= 6; seed++)
        {
            var cluster = TestCluster.Found(3, seed);
            var leader = cluster.Leader();
            cluster.UntilConverged();
            // Slow down the followers' log writes, so that they have an entry in memory long before it is on disk. With
            // an even seed, slow down the leader's log writes too.
            foreach (var member in cluster.Members.Where(member => member != leader || seed % 2 == 0))
                member.Process.LaneDelay = static lane => TimeSpan.FromMilliseconds(lane == "log" ? 50 : 0.05);
            leader.Put("a", "1");
            cluster.Until(
                () => cluster.Members.Any(member => member.Get("a") is not null),
                "a member that serves the value"
            );

            foreach (var member in cluster.Members)
                member.LosePower();
            foreach (var member in cluster.Members.Where(member => member != cluster.Members[lost]))
                member.Start();
            var next = cluster.Leader();
            cluster.AwaitOk(next, next.Read());
            next.Get("a").Should().Be("1", $"it was served with seed {seed}");
        }
    }

    /// <summary>
    /// M6: a member builds no answer for a caller that has gone. The transaction's writes must not depend on that.
    /// </summary>
    [Fact]
    public void Txn_WhoseCallerHasGone_IsAppliedWholeOnEveryMember()
    {
        var gone = new HashSet<RequestId>();
        var cluster = TestCluster.Found(3, seed: 7, options =>
            options with
            {
                Applier = options.Applier with { IsAwaitedHere = request => !gone.Contains(request) },
            }
        );
        var leader = cluster.Leader();
        cluster.AwaitOk(leader, leader.Put("old", "1"));
        var range = new RequestOp { RequestRange = new RangeRequest { Key = Bytes("first") } };
        var delete = new RequestOp
        {
            RequestDeleteRange = new DeleteRangeRequest { Key = Bytes("old"), PrevKv = true },
        };
        var nested = new RequestOp { RequestTxn = new TxnRequest { Success = { Put("nested") } } };

        gone.Add(
            leader.Propose(
                CommandKind.Txn,
                new TxnRequest { Success = { Put("first"), range, delete, nested, Put("last") } }.ToByteArray()
            )
        );
        cluster.AwaitOk(leader, leader.Put("after", "1"));
        cluster.UntilConverged();

        foreach (var member in cluster.Members)
        {
            new[] { "first", "old", "nested", "last" }.Select(member.Get).Should().Equal("1", null, "1", "1");
            member.CurrentRevision.Should().Be(new Revision(4));
        }
    }

    private static RequestOp Put(string key) =>
        new()
        {
            RequestPut = new PutRequest
            {
                Key = Bytes(key),
                Value = Bytes("1"),
                PrevKv = true,
            },
        };

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
