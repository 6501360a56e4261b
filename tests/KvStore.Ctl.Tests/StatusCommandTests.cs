using System.Text.Json;
using System.Text.RegularExpressions;
using Google.Protobuf;
using KvStore.Grpc.Testing;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

[Trait("Tier", "e2e")]
public sealed class StatusCommandTests
{
    private const string Figures = @" +\S+( \S+)? +[\d.]+ .?B +\d+\n";

    /// <summary>One cluster goes through all states in turn, because starting members is slow.</summary>
    [Theory]
    [InlineData("KvStore")]
    [InlineData("etcd")]
    public async Task Cluster_IsShownInEachState_WithItsExitCode(string product)
    {
        var program = product == "etcd" ? Checkout.Etcd : Checkout.Server;
        using var cluster = await ProcessCluster.StartAsync(new() { Program = program });
        var members = cluster.Members;
        var first = members[0].Endpoint;

        var healthy = await UntilAsync(
            first,
            0,
            $@"^NAME +ROLE +HEALTH +RELEASE +SIZE +LAG\n(m\d +\w+ +healthy{Figures}){{3}}\n"
        );
        healthy.Should().Contain(" leader ", Exactly.Once()).And.Contain(" follower ", Exactly.Twice());
        healthy.Should().EndWith("\n3 of 3 healthy, revision 1\n");
        var json = JsonElement.Parse((await RunAsync(first, "status", "-w=json")).Output);
        json.GetProperty("status").GetString().Should().Be("sound");
        var second = json.GetProperty("members")[1];
        second.GetProperty("name").GetString().Should().Be("m2");
        second.GetProperty("release").GetString().Should().MatchRegex($@"^{product} \d");
        (await RunAsync(first, "member", "list")).Output.Should().Contain($"{second.GetProperty("id")}, started, m2,");

        var learner = await cluster.MakeJoinerAsync();
        string[] add = ["member", "add", learner.Name, "--learner", "--peer-urls", cluster.PeerUrl(learner)];
        await Until.TrueAsync("the learner is added", async () => (await RunAsync(first, add)).ExitCode == 0);
        await UntilAsync(first, 1, @"\n[0-9a-f]+ +learner +unstarted +- +- +-\n(?s:.*)expected at http");
        learner.Start();
        await UntilAsync(first, 0, $@"\nm4 +learner +healthy{Figures}");

        await members[2].KillAsync();
        var down = await UntilAsync(first, 1, @"\nm3 +voter +unreachable +- +- +-\n(?s:.*)\n3 of 4 healthy");
        down.Should().Contain($"\nm3: no answer at http://{members[2].Endpoint} (connection refused)\n");

        await members[1].KillAsync();
        await UntilAsync(first, 2, $@"\nm1 +voter +no leader{Figures}", "--command-timeout=3s");
        await members[0].KillAsync();
        await UntilAsync(first, 2, $@"\n{first} +- +unreachable (?s:.*)\n0 of 1 healthy;");
    }

    [Fact]
    public async Task Alarm_IsCritical_AlsoForAUserWhoMayNotReadTheStatus_UntilItIsDisarmed()
    {
        using var cluster = await ProcessCluster.StartAsync(new() { Members = 1 });
        var endpoint = cluster.Endpoints[0];
        using var client = Consultation.ClientOf(cluster.Members[0]);
        var id = (await client.Maintenance.StatusAsync()).Header.MemberId;
        foreach (var setup in new[] { "user add root:r", "user add guest:g", "auth enable" })
            (await RunAsync(endpoint, setup.Split(' '))).ExitCode.Should().Be(0);
        await UntilAsync(endpoint, 0, @"\nm1 +leader +healthy ", "--user=guest:g");
        await UntilAsync(endpoint, 2, "authentication failed", "--user=guest:wrong");
        await RunAsync(endpoint, "--user=root:r", "auth", "disable");
        var raise = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Activate,
            Alarm = AlarmType.Nospace,
            MemberID = id,
        };
        await cluster
            .ChannelOf(cluster.Members[0])
            .UnaryAsync("/etcdserverpb.Maintenance/Alarm", raise, AlarmResponse.Parser);
        (await RunAsync(endpoint, "auth", "enable")).ExitCode.Should().Be(0);

        foreach (var user in new[] { "--user=root:r", "--user=guest:g" })
            await UntilAsync(endpoint, 2, @"\nm1 +leader +alarm (?s:.*)\nthe alarm NOSPACE is raised for m1\n", user);

        await RunAsync(endpoint, "--user=root:r", "alarm", "disarm");
        await UntilAsync(endpoint, 0, "1 of 1 healthy", "--user=root:r");
    }

    [Fact]
    public async Task Names_ThatAreLongSharedOrHostile_StayTextWithin80Columns()
    {
        string[] names = [new string('n', 300) + "-7", "twin", "twin", "a\u001b[2J\nb\u202e", new string('界', 60)];
        var members = names.Select(static (name, at) => new Member { ID = (ulong)at + 1, Name = name }).ToList();
        await using var stub = await StartStubAsync(members, leader: 1, applied: 90);

        var result = await RunAsync(stub.Endpoint, "status");

        var lines = result.Output.Split('\n');
        lines.Should().OnlyContain(static line => line.Length + line.Count(static letter => letter == '界') <= 80);
        result
            .Output.Should()
            .NotContainAny("\u001b", "\u202e")
            .And.ContainAll(@"a\x1b[2J\nb\u202e ", "twin 2 ", "twin 3 ");
        result.Output.Should().MatchRegex(@"\nn+~n+-7 +leader +healthy +- +0 B +10\n");
        var json = JsonElement.Parse((await RunAsync(stub.Endpoint, "status", "-w=json")).Output);
        var listed = json.GetProperty("members").EnumerateArray();
        listed.Select(static member => member.GetProperty("name").GetString()).Should().BeEquivalentTo(names);
    }

    /// <summary>The deadline of the call shows how long kvctl would wait, however busy the machine is.</summary>
    [Fact]
    public async Task Member_ThatHangs_IsGivenUpAfterTwoSeconds()
    {
        var asked = new TaskCompletionSource<long>();
        var abandoned = new TaskCompletionSource<long>();
        await using var frozen = await StubMember.StartAsync(
            (_, _, ended) =>
            {
                asked.TrySetResult(Environment.TickCount64);
                ended.Register(() => abandoned.TrySetResult(Environment.TickCount64));
                return StubMember.HangAsync(ended);
            }
        );
        List<Member> members =
        [
            new() { ID = 1, Name = "awake" },
            new()
            {
                ID = 2,
                Name = "frozen",
                ClientURLs = { frozen.Endpoint },
            },
        ];
        await using var awake = await StartStubAsync(members, leader: 1, applied: 100);
        // This run warms up the code, which could otherwise use up the short timeout.
        await RunAsync(awake.Endpoint, "member", "list");
        var run = new CtlRun();

        var code = await run.RunAsync("status", "--endpoints", awake.Endpoint);

        code.Should().Be(1, run.Output);
        run.Output.Should().MatchRegex(@"\nawake +leader +healthy .*\nfrozen +voter +unreachable (?s:.*)\(timed out\)");
        (await abandoned.Task - await asked.Task).Should().BeLessThan(4500, "other commands wait 5 seconds");
    }

    [Theory]
    [InlineData("s", "snapshot")]
    [InlineData("sn", "snapshot")]
    [InlineData("st", null)]
    [InlineData("status", "status")]
    public void Abbreviations_MeanWhatTheyMeanInEtcdctl(string word, string? command) =>
        (CommandLine.FindChild(CommandTree.Root, word)?.Name).Should().Be(command);

    /// <summary>Starts a stub that answers as member 1, whose log has 100 committed entries.</summary>
    private static Task<GrpcHost> StartStubAsync(List<Member> members, ulong leader, ulong applied)
    {
        var header = new ResponseHeader { ClusterId = 9, MemberId = 1 };
        var status = new StatusResponse
        {
            Header = header,
            Leader = leader,
            RaftIndex = 100,
            RaftAppliedIndex = applied,
        };
        return StubMember.StartAsync(
            (method, _, _) =>
                Task.FromResult<IMessage>(
                    method switch
                    {
                        "Status" => status,
                        "MemberList" => new MemberListResponse { Header = header, Members = { members } },
                        _ => new RangeResponse { Header = header },
                    }
                )
        );
    }

    /// <summary>Repeats `status` until it has this exit code and output, because changes show late.</summary>
    private static async Task<string> UntilAsync(string endpoint, int code, string pattern, params string[] flags)
    {
        using var limit = new CancellationTokenSource(Timeouts.Longer);
        var last = await Until.ResultAsync(
            () => RunAsync(endpoint, ["status", "--command-timeout=10s", .. flags]),
            result =>
                (result.ExitCode == code && Regex.IsMatch(result.Output, pattern))
                || result.Errors.Length > 0
                || limit.IsCancellationRequested,
            Timeout.InfiniteTimeSpan,
            interval: TimeSpan.FromMilliseconds(200)
        );
        last.Errors.Should().BeEmpty();
        last.Output.Should().MatchRegex(pattern);
        last.ExitCode.Should().Be(code, last.Output);
        last.Output.Split('\n').Should().OnlyContain(static line => line.Length <= 80);
        return last.Output;
    }

    private static async Task<ProcessResult> RunAsync(string endpoint, params string[] words)
    {
        var run = new CtlRun();
        var code = await run.RunAtAsync(endpoint, words);
        return new ProcessResult(code, GoText.ToShown(run.Output), run.Errors);
    }
}
