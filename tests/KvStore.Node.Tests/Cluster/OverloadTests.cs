using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>
/// A leader must not drop writes that its followers forward, because it cannot send an error to their clients.
/// </summary>
public sealed class OverloadTests
{
    [Fact]
    public void Cause_OfACopiedError_IsStillFound()
    {
        var copy = Overload.Reads.Error with { };

        Overload.Of(copy).Should().BeSameAs(Overload.Reads);
        Overload.Of(EtcdErrors.TooManyRequests).Should().BeNull();
        (copy == EtcdErrors.TooManyRequests).Should().BeTrue("clients get one error for all causes");
    }

    [Theory]
    [InlineData(0)]
    [InlineData(100)]
    public void WritesThroughFollowers_AreAppliedOrRefused(int writesAtLeader)
    {
        var cluster = Small();
        var leader = cluster.Leader();
        var value = new string('v', 1000);
        var puts = cluster
            .Members.OrderBy(member => member != leader)
            .SelectMany(member =>
                Enumerable
                    .Range(0, member == leader ? writesAtLeader : 100)
                    .Select(_ => (member, Id: member.Put("k", value)))
            )
            .ToList();

        var errors = puts.ConvertAll(put => cluster.Await(put.member, put.Id).Error);

        errors
            .Should()
            .OnlyContain(static error =>
                error == null || (error == EtcdErrors.TooManyRequests && Overload.Of(error) != null)
            );
        var applied = errors.Count(static error => error is null);
        applied.Should().BeGreaterThan(40);
        cluster.UntilConverged();
        leader.CurrentRevision.Value.Should().Be(1 + applied);
    }

    [Fact]
    public void ForwardedWritesThatWereLost_DoNotHoldUpLaterOnes()
    {
        var cluster = Small();
        var leader = cluster.Leader();
        var follower = cluster.Members.First(member => member != leader);
        cluster.Network.Cut(follower.Id, leader.Id);
        follower.Put("lost", new string('v', 15_000));
        cluster.Run(TestMember.TickInterval);
        cluster.Network.Heal();

        var put = follower.Put("k", "v");
        cluster.Run(TimeSpan.FromSeconds(2));

        (follower.Answers.TryGet(put, out _), follower.Get("k"), follower.Get("lost")).Should().Be((true, "v", null));
    }

    [Fact]
    public void Compaction_AtALeaderThatRefusesWrites_IsApplied()
    {
        var cluster = Small();
        var leader = cluster.Leader();
        var revision = cluster.AwaitOk(leader, leader.Put("k", "v")).Revision;
        var puts = Enumerable.Range(0, 100).Select(_ => leader.Put("k", new string('v', 1000))).ToList();

        var claim = new TxnRequest { Compare = { new Compare { Key = ByteString.CopyFromUtf8("compact_rev_key") } } };
        var txnOfKubernetes = leader.Propose(CommandKind.Txn, claim.ToByteArray());
        var request = new CompactionRequest { Revision = revision.Value };
        var compaction = leader.Propose(CommandKind.Compaction, request.ToByteArray());

        cluster.Await(leader, puts[^1]).Error.Should().Be(EtcdErrors.TooManyRequests);
        cluster.Await(leader, txnOfKubernetes).Error.Should().BeNull();
        cluster.Await(leader, compaction).Error.Should().BeNull();
    }

    [Fact]
    public void Write_WhoseCallerLeftWhileItWaited_IsDropped()
    {
        var gone = new HashSet<RequestId>();
        var cluster = TestCluster.Found(3, seed: 1, options =>
            options with
            {
                Applier = options.Applier with { IsAwaitedHere = request => !gone.Contains(request) },
            }
        );
        var member = cluster.Members[0];
        member.Status.HasLeader.Should().BeFalse();

        gone.Add(member.Put("abandoned", "v"));
        cluster.AwaitOk(member, member.Put("awaited", "v"));

        member.Get("abandoned").Should().BeNull();
    }

    private static TestCluster Small()
    {
        var cluster = TestCluster.Found(3, seed: 1, static options =>
            options with
            {
                UncommittedBytesMax = 40_000,
                HeldBytesMax = 20_000,
            }
        );
        cluster.Leader();
        cluster.Run(TimeSpan.FromSeconds(1));
        return cluster;
    }
}
