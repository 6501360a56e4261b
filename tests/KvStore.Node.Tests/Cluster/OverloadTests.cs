using KvStore.Protocol;

namespace KvStore.Node.Tests;

/// <summary>A leader cannot answer the callers of its followers, so it must not drop their writes.</summary>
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
