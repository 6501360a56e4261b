using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Tests members that join, fall behind, lose their disk or are removed.</summary>
[Trait("Tier", "e2e")]
public sealed class MembershipTests
{
    /// <summary>A short log, so that a member that is away for a moment needs a snapshot.</summary>
    private static readonly string[] _shortLog = ["--snapshot-count", "100", "--snapshot-catchup-entries", "50"];

    /// <summary>
    /// The transient error for a membership change while some member is too busy to answer within a second. The change
    /// has not been proposed then.
    /// </summary>
    private const string Unhealthy = "etcdserver: unhealthy cluster";

    [Fact]
    public async Task FollowerFarBehind_ComesBackBySnapshotUnderLoad()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3, _shortLog);
        using var channel = cluster.Connect(cluster.Members);
        using var load = new PutLoad(channel, writers: 20, putsPerSecond: 300);
        load.Start();
        await load.UntilAcknowledgedAsync(200, Timeouts.Longer);
        var leader = await cluster.LeaderAsync();
        var follower = cluster.Members.First(member => member != leader);
        await follower.KillAsync();
        await load.UntilAcknowledgedAsync(600, Timeouts.Longer);
        follower.Start();
        await follower.UntilReadyAsync();
        await follower.UntilLoggedAsync("installed a snapshot");
        await load.UntilAcknowledgedAsync(300, Timeouts.Longer);
        await load.StopAsync();
        await cluster.AssertHoldsAsync(load.Acknowledged);
    }

    /// <summary>Only the leader knows a learner's progress, so a follower must ask the leader.</summary>
    [Fact]
    public async Task Learner_PromotedThroughAFollower_IsAVoter()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3);
        using var channel = cluster.Connect(cluster.Members);
        var joiner = await cluster.MakeJoinerAsync();
        var url = $"https://127.0.0.1:{joiner.PeerPort}";
        var added = await ChangeAsync(
            channel,
            "MemberAdd",
            new MemberAddRequest { PeerURLs = { url }, IsLearner = true },
            MemberAddResponse.Parser,
            Unhealthy
        );
        var leader = await cluster.LeaderAsync();
        using var follower = cluster.Connect(cluster.Members.First(member => member != leader && member != joiner));
        var promote = new MemberPromoteRequest { ID = added.Member.ID };
        var tooEarly = (
            await Awaiting(() => follower.UnaryAsync(GrpcPaths.MemberPromote, promote, MemberPromoteResponse.Parser))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        tooEarly
            .Status.Message.Should()
            .Be("etcdserver: can only promote a learner member which is in sync with leader");

        joiner.Start();
        await joiner.UntilReadyAsync();
        // Retry the promotion, because a learner may report that it is ready before the leader knows its progress.
        var promoted = await ChangeAsync(
            follower,
            "MemberPromote",
            promote,
            MemberPromoteResponse.Parser,
            Unhealthy,
            tooEarly.Status.Message
        );
        promoted.Members.Single(member => member.ID == added.Member.ID).IsLearner.Should().BeFalse();
        Assert.All((await channel.MembersAsync()).Members, member => member.IsLearner.Should().BeFalse());
    }

    [Fact]
    public async Task MemberAdded_CatchesUpBySnapshotAndEndsWhenRemoved()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3, _shortLog);
        // A new member that starts without `member add` must exit with an error that says why.
        var joiner = await cluster.MakeJoinerAsync();
        joiner.Start();
        await joiner.Process.WaitForExitAsync(Timeouts.Longer);
        joiner.Process.ExitCode.Should().Be(1);
        joiner.Process.Errors.Should().Contain("member count is unequal");

        using var channel = cluster.Connect(cluster.Members);
        using var load = new PutLoad(channel, writers: 20, putsPerSecond: 300);
        load.Start();
        await load.UntilAcknowledgedAsync(700, Timeouts.Longer);
        var url = $"https://127.0.0.1:{joiner.PeerPort}";
        var added = await ChangeAsync(
            channel,
            "MemberAdd",
            new MemberAddRequest { PeerURLs = { url } },
            MemberAddResponse.Parser,
            Unhealthy
        );
        joiner.Start();
        await joiner.UntilReadyAsync();
        await joiner.UntilLoggedAsync("installed a snapshot");
        var listed = (await channel.MembersAsync()).Members.Single(member => member.ID == added.Member.ID);
        (listed.Name, listed.ClientURLs.Single()).Should().Be(("m4", $"https://127.0.0.1:{joiner.ClientPort}"));
        await load.UntilAcknowledgedAsync(500, Timeouts.Longer);
        await load.StopAsync();
        await cluster.AssertHoldsAsync(load.Acknowledged);

        // The membership is in the joiner's log, so it restarts without asking other members.
        await joiner.KillAsync();
        joiner.Start();
        await joiner.UntilReadyAsync();
        await ChangeAsync(
            channel,
            "MemberRemove",
            new MemberRemoveRequest { ID = added.Member.ID },
            MemberRemoveResponse.Parser,
            Unhealthy
        );
        await joiner.Process.WaitForExitAsync(Timeouts.Longer);
        joiner.Process.ExitCode.Should().Be(0);
        joiner.Process.Errors.Should().Contain("the member has been permanently removed from the cluster");

        // A removed member that restarts with its old data is refused again (C1 in testing/failures.md).
        joiner.Start();
        await joiner.Process.WaitForExitAsync(Timeouts.Longer);
        joiner.Process.Errors.Should().Contain("the member has been permanently removed from the cluster");
        (await channel.MembersAsync()).Members.Should().HaveCount(3);
    }

    /// <summary>
    /// A member with an empty disk has forgotten its votes, so it must not vote under its old ID (C8 in
    /// testing/failures.md).
    /// </summary>
    [Fact]
    public async Task MemberWhoseDiskIsEmpty_IsRefused()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3);
        var lost = cluster.Members[2];
        await lost.KillAsync();
        Directory.Delete(cluster.Folder("m3"), recursive: true);
        lost.Start();
        await lost.Process.WaitForExitAsync(Timeouts.Longer);
        lost.Process.ExitCode.Should().Be(1);
        lost.Process.Errors.Should().Contain("has already been bootstrapped");
        using var channel = cluster.Connect(cluster.Members.Take(2));
        // Allow retries of the put, because the killed member may have been the leader.
        await channel.UnaryAsync(
            GrpcPaths.Put,
            new PutRequest { Key = ByteString.CopyFromUtf8("still") },
            PutResponse.Parser,
            new CallOptions { Repeat = RepeatRule.IfUnavailable }
        );
    }

    /// <summary>
    /// Retries a membership change only after the named refusals, and only a few times, so that a refusal that stays
    /// fails the test.
    /// </summary>
    private static async Task<TAnswer> ChangeAsync<TRequest, TAnswer>(
        GrpcChannel channel,
        string method,
        TRequest request,
        MessageParser<TAnswer> answers,
        params string[] passing
    )
        where TRequest : IMessage<TRequest>
        where TAnswer : IMessage<TAnswer>
    {
        const int AttemptsMax = 20;
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(500));
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return await channel.UnaryAsync(GrpcPaths.ClusterService + method, request, answers);
            }
            catch (GrpcException refused) when (attempt < AttemptsMax && passing.Contains(refused.Status.Message))
            {
                await poll.WaitForNextTickAsync();
            }
        }
    }
}
