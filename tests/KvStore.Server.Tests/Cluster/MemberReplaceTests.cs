using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Memberships;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// `kvctl member replace` and learners that are promoted by the leader, with processes over mutual TLS.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class MemberReplaceTests
{
    /// <summary>
    /// Replaces a member that is given by name, repeats the finished command, and tries invalid arguments. The replaced
    /// member exits by itself (C1 in testing/failures.md). No other learner can join while the new member is a learner
    /// (C5).
    /// </summary>
    [Fact]
    public async Task Replace_EndsWithThreeVoters_AndCanBeRepeated()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3);
        var old = cluster.Members[0];
        using var channel = cluster.Connect(cluster.Members.Skip(1));
        (await RefusedAsync(cluster, "nobody", "https://127.0.0.1:1"))
            .Should()
            .Be((1, "Error: no member has the ID or name nobody\n"));
        (await RefusedAsync(cluster, old.Name, $"https://127.0.0.1:{cluster.Members[1].PeerPort}"))
            .Should()
            .Be(
                (
                    1,
                    "Error: rpc error: code = FailedPrecondition desc = kvstore: these peer URLs already belong to another voting member\n"
                )
            );
        (await RefusedAsync(cluster, old.Name, $"https://127.0.0.1:{old.PeerPort}"))
            .Should()
            .Be((1, $"Error: member {old.Name} already uses these peer URLs; give the URLs of the new member\n"));
        var joiner = await cluster.MakeJoinerAsync();
        var url = $"https://127.0.0.1:{joiner.PeerPort}";
        using (var command = cluster.Ctl().Start("member", "replace", old.Name, url, "--name", joiner.Name))
        {
            await Until.TrueAsync(
                () => command.Output.Contains("ETCD_INITIAL_CLUSTER_STATE=\"existing\"", StringComparison.Ordinal),
                Timeouts.Longer
            );
            command.Output.Should().Contain($"ETCD_NAME=\"{joiner.Name}\"");
            command.Output.Should().Contain($"{joiner.Name}={url}");
            (await RefusedAsync(cluster, cluster.Members[1].Name, "https://127.0.0.1:1"))
                .Should()
                .Be((1, "Error: etcdserver: too many learner members in cluster\n"));
            (await RefusedAsync(cluster, old.Name, "https://127.0.0.1:1"))
                .Should()
                .Be(
                    (
                        1,
                        "Error: rpc error: code = FailedPrecondition desc = kvstore: this member is already being replaced by another learner: remove that learner first\n"
                    )
                );
            joiner.Start();
            await command.WaitForExitAsync(Timeouts.Longer);
            (command.ExitCode, command.Errors).Should().Be((0, ""));
            command.Output.Should().Contain(" is replaced by ");
        }

        var members = (await channel.MembersAsync()).Members;
        members.Select(static member => member.Name).Order().Should().Equal("m2", "m3", "m4");
        members.Should().NotContain(static member => member.IsLearner);
        await old.Process.WaitForExitAsync(Timeouts.Longer);
        old.Process.ExitCode.Should().Be(0);
        cluster.Retire(old);
        var again = await cluster.Ctl().RunAsync("member", "replace", old.Name, url);
        (again.ExitCode, again.Errors).Should().Be((0, ""));
        again.Output.Should().Contain(" is replaced by ");
    }

    [Fact]
    public async Task Learners_AreAddedOnce_AndPromotedByThemselves()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3);
        await AssertAddedOnceAsync(cluster);
        await AssertPromotedAsync(cluster);
    }

    /// <summary>
    /// Asserts that `member add --learner --auto-promote` returns at once, and that the leader later promotes the new
    /// learner.
    /// </summary>
    private static async Task AssertPromotedAsync(ProcessCluster cluster)
    {
        using var channel = cluster.Connect(cluster.Members);
        var joiner = await cluster.MakeJoinerAsync();
        string[] words =
        [
            "member",
            "add",
            joiner.Name,
            $"--peer-urls=https://127.0.0.1:{joiner.PeerPort}",
            "--auto-promote",
        ];
        var lacksLearner = await cluster.Ctl().RunAsync(words);
        (lacksLearner.ExitCode, lacksLearner.Errors).Should().Be((128, "Error: --auto-promote needs --learner\n"));
        var added = await cluster.Ctl().RunAsync([.. words, "--learner"]);
        (added.ExitCode, added.Errors).Should().Be((0, ""));
        added.Output.Should().Contain("ETCD_INITIAL_CLUSTER_STATE=\"existing\"");
        joiner.Start();
        await joiner.UntilReadyAsync();
        await Until.TrueAsync(
            async () => (await channel.MembersAsync()).Members.Count(static member => !member.IsLearner) == 4,
            Timeouts.Longer
        );
        (await channel.MembersAsync())
            .Members.Should()
            .Contain(member => member.Name == joiner.Name && !member.IsLearner);
    }

    /// <summary>
    /// Repeated Join calls to any member add only one learner, and every member reports the leader's view of its
    /// progress.
    /// </summary>
    private static async Task AssertAddedOnceAsync(ProcessCluster cluster)
    {
        using var all = cluster.Connect(cluster.Members);
        var old = (await all.MembersAsync()).Members[0].ID;
        var ids = new HashSet<ulong>();
        foreach (var member in cluster.Members)
        {
            using var channel = cluster.Connect(member);
            var joined = await channel.UnaryAsync(
                GrpcPaths.MembershipJoin,
                new JoinRequest { PeerUrls = { "https://127.0.0.1:1" }, Replaces = old },
                JoinResponse.Parser
            );
            ids.Add(joined.Member.ID);
            joined.Members.Should().HaveCount(4);
            var seen = await channel.UnaryAsync(
                GrpcPaths.MembershipProgress,
                new ProgressRequest(),
                ProgressResponse.Parser
            );
            var learner = seen.Members.Single(static progress => progress.Member.IsLearner);
            (learner.AutoPromote, learner.Replaces, learner.MatchIndex, learner.Changing)
                .Should()
                .Be((true, old, 0UL, false));
            // Poll, because on a busy machine a voter that gets no processor time for a second is reported as inactive.
            await Until.TrueAsync(
                async () =>
                    (
                        await channel.UnaryAsync(
                            GrpcPaths.MembershipProgress,
                            new ProgressRequest(),
                            ProgressResponse.Parser
                        )
                    ).Members.All(static progress => progress.Member.IsLearner || progress.Active),
                Timeouts.Longer
            );
        }

        var taken = (
            await Awaiting(() =>
                    all.UnaryAsync(
                        GrpcPaths.MembershipJoin,
                        new JoinRequest
                        {
                            PeerUrls = { $"https://127.0.0.1:{cluster.Members[1].PeerPort}" },
                            Replaces = old,
                        },
                        JoinResponse.Parser
                    )
                )
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        taken.Status.Message.Should().Be("kvstore: these peer URLs already belong to another voting member");
        await all.UnaryAsync(
            GrpcPaths.MemberRemove,
            new MemberRemoveRequest { ID = ids.Should().ContainSingle().Which },
            MemberRemoveResponse.Parser
        );
        (await all.MembersAsync()).Members.Should().HaveCount(3);
    }

    private static async Task<(int ExitCode, string Errors)> RefusedAsync(
        ProcessCluster cluster,
        string old,
        string url
    )
    {
        var result = await cluster.Ctl().RunAsync("member", "replace", old, url);
        return (result.ExitCode, result.Errors);
    }
}
