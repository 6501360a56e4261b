using KvStore.Grpc;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>
/// Tests the keys with which sessions queue for locks and elections, after errors that a retry cannot fix.
/// </summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class SessionQueueTests(Members members)
{
    public static TheoryData<string> Both => Members.Both;

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Campaign_WhoseAnswerIsAlwaysTooLarge_Fails_AndLeavesTheQueue(string which)
    {
        using var scratch = new Scratch(members, which);
        using var whole = new KvClient(scratch.Whole.Options with { ReceiveBytesMax = 1000 });
        await using var session = await whole.WithPrefix(scratch.Prefix).OpenSessionAsync(TimeSpan.FromHours(1));

        var failed = await Awaiting(() => session.CampaignAsync("election", new byte[2000], Limits.Patient()))
            .Should()
            .ThrowExactlyAsync<GrpcException>();

        failed.WithInnerException<GrpcException>().Which.Code.Should().Be(StatusCode.ResourceExhausted);
        await Until.TrueAsync(async () => await scratch.Client.Kv.CountAsync(KeyRange.All) == 0);
        session.Lost.IsCancellationRequested.Should().BeFalse();
    }

    /// <summary>
    /// After the cluster is restored from a backup, a session's next lock key can have a lower revision than the key
    /// that it released.
    /// </summary>
    [Fact]
    public void Place_ThatIsTaken_AllowsNoDeletion_AlsoOfALowerRevision()
    {
        var place = new QueuePlace(condemnedUpTo: 0);
        place.TryTake();
        place.Release(created: 1000);
        place.TryTake();
        place.TryCondemn(501).Should().BeFalse();
        place.Release(created: 501);
        place.TryCondemn(501).Should().BeTrue();
    }
}
