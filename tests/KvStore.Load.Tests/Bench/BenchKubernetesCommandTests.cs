using System.Text.Json;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Load.Tests;

/// <summary>`kvctl bench kubernetes` against a member. Each test leaves the member empty.</summary>
[Trait("Tier", "e2e")]
public sealed class BenchKubernetesCommandTests(OneMember member) : IClassFixture<OneMember>
{
    private static readonly string[] _short =
    [
        "bench",
        "kubernetes",
        "--nodes",
        "2",
        "--period",
        "500ms",
        "--warm-up",
        "0s",
    ];

    // The benchmark may report its latencies as good enough or as too high. The test accepts both, because they depend
    // on the machine.
    [Fact]
    public async Task Run_MakesEveryKindOfCall_AndLeavesNothing()
    {
        var run = await ChildProcess.RunAsync(
            Checkout.Ctl,
            [.. CtlWords.At(member.Endpoint), .. _short, "-w", "json"],
            limit: Timeouts.Longest
        );

        var result = JsonElement.Parse(run.Output);
        long Count(string row) => result.GetProperty(row).GetProperty("count").GetInt64();
        (run.ExitCode, run.Errors).Should().Be((result.GetProperty("passed").GetBoolean() ? 0 : 1, ""));
        result
            .GetProperty("reasons")
            .EnumerateArray()
            .Select(static reason => reason.GetString()!)
            .Where(static reason => !reason.Contains(" took up to "))
            .Should()
            .BeEmpty();
        (Count("writes"), Count("events"), Count("reads"), Count("progress"), Count("counts"), Count("compactions"))
            .Should()
            .Be((5, 12, 1, 38, 38, 2));
        Count("lists").Should().BeInRange(360, 540);
        await ShouldBeEmptyAsync();
    }

    [Fact]
    public async Task Run_WithAFailedCall_SaysWhy_AndExitsWithOne()
    {
        await using var store = new FaultyStore(member.Endpoint)
        {
            OnCall = static (method, request) =>
                method == "Txn"
                && TxnRequest.Parser.ParseFrom(request).Compare is [var compare]
                && compare.Key.ToStringUtf8().Contains("/leases/")
                    ? throw new GrpcException(StatusCode.ResourceExhausted, "etcdserver: too many requests")
                    : Task.FromResult<byte[]?>(null),
        };
        await store.StartAsync();

        var run = await ChildProcess.RunAsync(
            Checkout.Ctl,
            [.. CtlWords.At(store.Endpoint), .. _short],
            limit: Timeouts.Longest
        );

        (run.ExitCode, run.Errors).Should().Be((1, ""));
        run.Output.Should()
            .StartWith("2 nodes: 481 keys with ")
            .And.Contain("\nFAIL: 1 failed: put: ResourceExhausted: etcdserver: too many requests\n")
            .And.NotContain("PASS");
        await ShouldBeEmptyAsync();
    }

    // The test sends SIGTERM, which kvctl handles like Ctrl-C, because child processes of tests may ignore SIGINT. The
    // first LeaseGrant happens while the benchmark fills the store, and the first Compact while it runs its load.
    [Theory]
    [InlineData("LeaseGrant")]
    [InlineData("Compact")]
    public async Task Run_ThatIsInterrupted_CleansUp_AndLeavesOtherKeys(string interruptedAt)
    {
        await Kvctl.At(member.Endpoint).RunAsync("put", "other", "kept");
        var reached = new TaskCompletionSource();
        await using var store = new FaultyStore(member.Endpoint)
        {
            OnCall = (method, _) =>
            {
                if (method == interruptedAt)
                    reached.TrySetResult();
                return Task.FromResult<byte[]?>(null);
            },
        };
        await store.StartAsync();
        using var run = Kvctl.Plain.Start([
            .. CtlWords.At(store.Endpoint),
            .. _short,
            "--duration",
            "1h",
            "--allow-other-keys",
        ]);

        await reached.Task;
        run.Signal(ChildProcess.SignalTerminate);
        await run.WaitForExitAsync(Timeouts.Longest);

        (run.ExitCode, run.Output, run.Errors).Should().Be((128 + ChildProcess.SignalTerminate, "", ""));
        (await Kvctl.At(member.Endpoint).RunAsync("del", "other")).Output.Should().Be("1\n");
        await ShouldBeEmptyAsync();
    }

    [Theory]
    [InlineData(
        "other",
        "--allow-other-keys=false",
        "the cluster has other keys, and the run would compact their history; use an empty cluster, or add --allow-other-keys"
    )]
    [InlineData(
        "/p/mine",
        "--allow-other-keys",
        "prefix \"/p/\" has keys, which the run would delete; choose another --key-prefix, or run `kvctl del --prefix \"/p/\"`"
    )]
    public async Task Cluster_WithKeys_IsRefusedAndNotChanged(string key, string flag, string error)
    {
        var put = await Kvctl.At(member.Endpoint).RunAsync("put", key, "kept", "-w", "json");

        var run = await Kvctl.At(member.Endpoint).RunAsync([.. _short, "--key-prefix", "/p/", flag]);

        var deleted = await Kvctl.At(member.Endpoint).RunAsync("del", key, "-w", "json");
        (run.ExitCode, run.Errors).Should().Be((3, $"Error: {error}\n"));
        RevisionOf(deleted).Should().Be(RevisionOf(put) + 1);
    }

    [Fact]
    public async Task Endpoints_OfTwoClusters_AreRefused()
    {
        var answer = new RangeResponse { Header = new ResponseHeader { ClusterId = 0xabc } }.ToByteArray();
        await using var other = new FaultyStore(member.Endpoint)
        {
            OnCall = (method, _) => Task.FromResult(method == "Range" ? answer : null),
        };
        await other.StartAsync();

        var run = await ChildProcess.RunAsync(
            Checkout.Ctl,
            [.. CtlWords.At($"{member.Endpoint},{other.Endpoint}"), .. _short],
            limit: Timeouts.Longest
        );

        run.ExitCode.Should().Be(3);
        run.Errors.Should()
            .Match("Error: the endpoints belong to different clusters, * and abc; give the members of one cluster\n");
    }

    [Fact]
    public async Task Fill_BeyondTheQuota_SaysHowToGoOn()
    {
        await using var store = new FaultyStore(member.Endpoint)
        {
            OnCall = static (method, _) =>
                method == "Txn"
                    ? throw new GrpcException(StatusCode.ResourceExhausted, "etcdserver: mvcc: database space exceeded")
                    : Task.FromResult<byte[]?>(null),
        };
        await store.StartAsync();

        var run = await ChildProcess.RunAsync(
            Checkout.Ctl,
            [.. CtlWords.At(store.Endpoint), .. _short],
            limit: Timeouts.Longest
        );

        run.ExitCode.Should().Be(1);
        run.Errors.Should()
            .Match(
                "Error: etcdserver: mvcc: database space exceeded; run `kvctl alarm disarm`, and raise --quota-backend-bytes to twice the 1.1 MB of this size\n"
            );
        await ShouldBeEmptyAsync();
    }

    [Theory]
    [InlineData("--nodes is missing; give the number of Kubernetes nodes, such as --nodes 500")]
    [InlineData("--nodes must be from 1 to 100000, not 0", "--nodes=0")]
    [InlineData("--period must be from 500ms to 1h", "--nodes=1", "--period=0s")]
    [InlineData(
        "--duration must be more than two periods (600s), to include a full compaction; raise it or lower --period",
        "--nodes=1",
        "--duration=10m"
    )]
    [InlineData("--key-prefix must not be empty, because all keys with it are deleted", "--nodes=1", "--key-prefix=")]
    public async Task Flags_OutOfBounds_AreRefused(string error, params string[] flags)
    {
        var run = await Kvctl.At(member.Endpoint).RunAsync(["bench", "kubernetes", .. flags]);

        (run.ExitCode, run.Errors).Should().Be((128, $"Error: {error}\n"));
    }

    private static long RevisionOf(ProcessResult answer) =>
        JsonElement.Parse(answer.Output).GetProperty("header").GetProperty("revision").GetInt64();

    private async Task ShouldBeEmptyAsync()
    {
        (await Kvctl.At(member.Endpoint).RunAsync("get", "", "--prefix", "--keys-only")).Output.Should().BeEmpty();
        (await Kvctl.At(member.Endpoint).RunAsync("lease", "list")).Output.Should().Be("found 0 leases\n");
    }
}
