using System.Security.Cryptography;
using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Ctl.Tests.Consultation;

namespace KvStore.Ctl.Tests;

/// <summary>
/// A new member gets its snapshot over a slow link, which then breaks. Every tool that an operator uses must show first
/// the slow transfer, and then the failure.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class CatchingUpTests : IDisposable
{
    private const string Ignored = $"{Open},{Slow}";
    private const string Figures = @"snapshot [0-9.]+ [kM]B of about 20\.\d MB at [0-9.]+ [kM]B/s; \d+ entries behind";

    private readonly CancellationTokenSource _patience = new(TimeSpan.FromMinutes(5));

    public void Dispose() => _patience.Dispose();

    [Fact]
    public async Task Replacement_OverALinkThatIsSlowAndBreaks_IsShownEverywhere_AndEndsAfterOneSnapshot()
    {
        using var cluster = await ProcessCluster.StartAsync(
            new()
            {
                Members = 1,
                HasLinks = true,
                // A joiner that stalls for an election timeout would be reported as unable to catch up.
                Flags = static _ => ["--snapshot-count=5", "--snapshot-catchup-entries=2", "--election-timeout=5000"],
            }
        );
        var leader = cluster.Members[0];
        var joiner = await cluster.MakeJoinerAsync();
        var link = cluster.LinkOf(joiner);
        var back = cluster.LinkOf(leader);
        var endpoint = leader.Endpoint;
        var url = cluster.PeerUrl(joiner);
        using var client = ClientOf(leader);
        for (var i = 0; i < 40; i++)
            await client.Kv.PutAsync(
                new PutRequest
                {
                    Key = ByteString.CopyFromUtf8($"k{i}"),
                    Value = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(500_000)),
                }
            );
        var replace = new CtlRun();
        var replacing = replace.RunAtAsync($"{endpoint},{joiner.Endpoint}", "member", "replace", "m1", url);
        await UntilAsync(["MemberNotStarted"], endpoint, Ignored);
        var id = $"{(await client.Cluster.ListAsync(new())).Members.Single(static member => member.IsLearner).ID:x}";

        link.Set(LinkFault.Trickles);
        joiner.Start();
        await UntilLoggedAsync("\"time-left\"", leader, joiner);
        var slow = await UntilAsync(["MemberCatchingUp"], endpoint, Ignored);
        slow.TextOf("MemberCatchingUp")
            .Should()
            .MatchRegex($"^{id} \\(learner\\): is catching up: {Figures}; \\d+ (s|min) left\\.$");
        foreach (var format in new[] { "simple", "table", "fields", "json" })
        {
            var status = new CtlRun();
            (await status.RunAtAsync(endpoint, "endpoint", "status", $"-w={format}")).Should().Be(0);
            status.Output.Should().MatchRegex($"member {id} is catching up: {Figures}");
        }

        (await client.Maintenance.MetricsAsync())
            .Should()
            .ContainAll(
                (
                    (string[])
                        [
                            "received_bytes",
                            "remaining_bytes",
                            "remaining_entries",
                            "remaining_seconds",
                            "bytes_per_second",
                        ]
                )
                    .Select(name => $"kvstore_catch_up_{name}{{member=\"{id}\"}} ")
                    .Append($"kvstore_catch_up_elapsed_seconds{{member=\"{id}\",stage=\"snapshot\"}} ")
            );
        await using (var console = await RunningConsole.StartAsync(endpoint))
        {
            var shown = (await console.CallAsync("cluster", new { }))["members"]![0]!;
            shown["health"]!.ToString().Should().Be("catching up");
            shown["detail"]!.ToString().Should().MatchRegex($"^is catching up: {Figures}");
        }

        // Breaks the peer links in both directions. Otherwise the new member would reconnect from its side.
        back.Set(LinkFault.Resets);
        link.Set(LinkFault.Resets);
        var broken = await UntilAsync(["MemberCannotCatchUp"], endpoint, Ignored);
        broken
            .TextOf("MemberCannotCatchUp")
            .Should()
            .MatchRegex($"^{id} \\(learner\\): cannot catch up \\({Figures}\\): the member does not answer");
        (await client.Maintenance.MetricsAsync())
            .Should()
            .Contain($"kvstore_catch_up_blocked{{member=\"{id}\",reason=\"no-answer\"}} 1\n");
        await UntilLoggedAsync("member cannot catch up", leader);

        link.Set(LinkFault.None);
        back.Set(LinkFault.None);
        (await replacing.WaitAsync(_patience.Token)).Should().Be(0, replace.Errors);
        replace.Errors.Should().ContainAll($"member {id} cannot catch up (", $"member {id} is catching up: ");
        leader.Process.Errors.Split("sending database snapshot").Should().HaveCount(2);
        await UntilAsync([], joiner.Endpoint, Ignored);
    }

    private Task UntilLoggedAsync(string text, params ServerProcess[] members) =>
        Until.TrueAsync(
            () => members.All(member => member.Process.Errors.Contains(text, StringComparison.Ordinal)),
            interval: TimeSpan.FromMilliseconds(100),
            cancellationToken: _patience.Token
        );
}
