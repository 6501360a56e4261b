using System.Text.Json.Nodes;
using Grpc.Core;
using KvStore.Client;
using KvStore.Protocol.Conditions;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Tests one table of a member's states against every tool that shows them. tests/console/states.test.js shows the same
/// table in a browser.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class MemberStatesTests
{
    private const string Ignored = $"{Consultation.Open},EvenVoters";

    private static readonly JsonArray _states = JsonNode
        .Parse(File.ReadAllText(Path.Combine(Checkout.Root, "tests/console/member-states.json")))!
        .AsArray();

    public static TheoryData<string> States => [.. _states.Select(static state => state!.ToJsonString())];

    [Fact]
    public void Table_HasEveryState() =>
        _states
            .Select(static state => (string?)state!["health"])
            .Should()
            .Contain(Enum.GetValues<Health>().Select(static health => new MemberVerdict([new(health)]).Word));

    [Theory]
    [MemberData(nameof(States))]
    public async Task State_IsTheSame_InStatusDoctorTopAndConsole(string row)
    {
        var state = JsonNode.Parse(row)!;
        var health = (string)state["health"]!;
        var conditions = MemberConditions.Parser.ParseJson(state["conditions"]?.ToJsonString() ?? "{}");
        await using var cluster = await StubCluster.StartAsync((string?)state["server"], conditions);
        var endpoint = cluster.LeaderEndpoint;

        var (code, status) = await RunAsync(endpoint, "status");
        MustShow(status, state);
        (code == 0).Should().Be(health == "healthy");

        var doctor = await Consultation.AtAsync(endpoint, Ignored);
        if ((string?)state["finding"] is { } finding)
            doctor.Names.Should().Contain(finding);
        else
            doctor.Names.Should().BeEmpty();

        // top makes no test read, and leaves out a member that has never run.
        var (_, top) = await RunAsync(endpoint, "top", "--interval=0", "--command-timeout=10s");
        if (health is not ("no reads" or "unstarted"))
            ((string?)SubjectIn(top)["problem"]).Should().MatchRegex(health == "healthy" ? "^$" : $"^{health}");

        // The console's test read runs in the background, so its failure shows a sample later.
        await using var console = await RunningConsole.StartAsync(endpoint);
        var sample = await Until.ResultAsync(
            () => console.CallAsync("cluster", new { }),
            sample => health != "no reads" || (string?)SubjectIn(sample)["health"] != "healthy",
            Timeouts.Longer
        );
        MustShow(sample, state);
    }

    [Fact]
    public async Task Member_ThatWaitsForAStore_HasNoVote_AndIsRebuiltOnlyIfItsRepairFails()
    {
        await using var cluster = await StubCluster.StartAsync("storeless", new());

        var doctor = await Consultation.AtAsync(cluster.LeaderEndpoint, Ignored);

        doctor.Names.Should().Equal("QuorumAtRisk", "StoreDamaged");
        doctor.TextOf("QuorumAtRisk").Should().StartWith("2 of 3 voting members are up");
        doctor
            .AdviceOf("StoreDamaged")
            .Should()
            .MatchRegex("^Start all members.*make room.*member remove")
            .And.NotContain("recover");
    }

    [Fact]
    public async Task Damage_ThatDoctorsHashIsTheFirstToMeet_IsFound_AlsoIfThatCallEndsInATimeout()
    {
        var conditions = new MemberConditions();
        await using var cluster = await StubCluster.StartAsync(server: null, conditions);
        cluster.OnCall = method =>
        {
            if (method == "HashKV")
            {
                conditions.StoreDamage = "a block has a wrong checksum";
                throw new RpcException(new Status(StatusCode.DeadlineExceeded, "context deadline exceeded"));
            }
        };

        var doctor = await Consultation.AtAsync(cluster.LeaderEndpoint, Ignored);

        doctor.Names.Should().Contain("StoreDamaged");
    }

    [Fact]
    public async Task Member_ThatHasReturnedSinceAPollLongAgo_IsFoundByTheNextPoll()
    {
        await using var cluster = await StubCluster.StartAsync(server: null, new());
        var refusals = 0;
        cluster.OnCall = method =>
        {
            if (method == "Status" && Interlocked.Increment(ref refusals) <= 2)
                throw new RpcException(new Status(StatusCode.Internal, "not now"));
        };
        var time = new FakeTimeProvider();
        var options = new KvClientOptions { Endpoints = [], CallTimeout = Timeouts.Longer };
        using var visit = new MemberVisit(cluster.SubjectEndpoint, options, time);
        await visit.PollAsync(top: null, TestContext.Current.CancellationToken);
        await Until.TrueAsync("the failure of the retry", () => Task.FromResult(Volatile.Read(ref refusals) == 2));
        visit.Reading.Id.Should().BeNull();

        time.Advance(TimeSpan.FromHours(1));
        await visit.PollAsync(top: null, TestContext.Current.CancellationToken);

        visit.Reading.Id.Should().Be(2);
    }

    [Fact]
    public async Task Learner_ThatIsPromotedAfterItHasRefusedARead_IsHealthy()
    {
        await using var cluster = await StubCluster.StartAsync("learner", new());
        cluster.OnReadRefused = () => cluster.Server = null;

        var (code, status) = await RunAsync(cluster.LeaderEndpoint, "status");

        ((string?)SubjectIn(status)["health"]).Should().Be("healthy");
        code.Should().Be(0);
    }

    [Fact]
    public async Task Learner_AsTheOnlyEndpoint_IsAWarningForStatus_AndEnoughForTop()
    {
        await using var cluster = await StubCluster.StartAsync("learner", new());
        var status = new CtlRun();

        (await status.RunAtAsync(cluster.SubjectEndpoint, "status")).Should().Be(1);
        var (code, top) = await RunAsync(cluster.SubjectEndpoint, "top", "--interval=0");

        status.Output.Should().ContainAll("the members are unknown", "1 of 1 endpoints healthy");
        code.Should().Be(0);
        top["members"]!.AsArray().Should().HaveCount(3);
    }

    [Fact]
    public async Task Name_OfAMember_WithoutAMajority_FailsAsItsIdDoes()
    {
        await using var cluster = await StubCluster.StartAsync("leaderless", new());
        var run = new CtlRun();

        (await run.RunAtAsync(cluster.SubjectEndpoint, "member", "remove", "m3")).Should().Be(1);

        run.Errors.Should().Contain("the read has failed").And.NotContain("Hex");
    }

    private static void MustShow(JsonNode report, JsonNode state)
    {
        var member = SubjectIn(report);
        ((string?)member["health"]).Should().Be((string?)state["health"]);
        if ((string?)state["detail"] is { } detail)
            ((string?)member["detail"]).Should().Contain(detail);
    }

    private static JsonNode SubjectIn(JsonNode report) =>
        report["members"]!.AsArray().Single(static member => (string?)member!["id"] == "2")!;

    private static async Task<(int Code, JsonNode Report)> RunAsync(string endpoint, params string[] words)
    {
        var run = new CtlRun();
        var code = await run.RunAsync([.. CtlWords.At(endpoint), .. words, "-w=json"]);
        run.Output.Should().NotBeEmpty(run.Errors);
        return (code, JsonNode.Parse(run.Output)!);
    }
}
