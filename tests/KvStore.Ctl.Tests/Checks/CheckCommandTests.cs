using System.Text.RegularExpressions;
using KvStore.Load;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Runs `kvctl check` with loads that last about a second. The verdict depends on the machine, so the tests require
/// only that it matches the exit code.
/// </summary>
[Trait("Tier", "e2e")]
public sealed partial class CheckCommandTests(OneMember member) : IClassFixture<OneMember>
{
    private const int ClientCount = 5;

    [Fact]
    public async Task Perf_SaysItsVerdict_AndLeavesNothingBehind()
    {
        var run = new CtlRun();
        var passed = await PassesAsync(
            run,
            call => CheckCommands.PerfAsync(call, new PerfLoad(100, ClientCount, TimeSpan.FromSeconds(1))),
            "check",
            "perf",
            "--auto-compact",
            "--auto-defrag"
        );
        var lines = run.Output.Split('\n');
        lines[0].Should().MatchRegex(@"^Compacting with revision \d+$");
        lines[1].Should().MatchRegex(@"^Compacted with revision \d+$");
        lines[2..4].Should().Equal($"Defragmenting \"{member.Endpoint}\"", $"Defragmented \"{member.Endpoint}\"");
        lines[4]
            .Should()
            .MatchRegex(
                passed
                    ? @"^PASS: Throughput is \d+ writes/s$"
                    : @"^(PASS: Throughput is|FAIL: Throughput too low:) \d+ writes/s$"
            );
        lines[7..].Should().Equal(passed ? "PASS" : "FAIL", "");
        run.Errors.Should().Be("");
        (await CountAsync("/etcdctl-check-perf/")).Should().Be("0");
        // `check perf` deleted its keys and compacted at that revision, so earlier revisions are gone.
        var old = new CtlRun();
        (await old.RunAtAsync(member.Endpoint, "get", "a", "--rev", "1")).Should().Be(1);
        old.Errors.Should().Be("Error: etcdserver: mvcc: required revision has been compacted\n");
    }

    [Fact]
    public async Task Perf_PutsAtItsRate_AndNotFaster()
    {
        using var cluster = new CheckedCluster(
            new CtlRun().Parse([.. CtlWords.At(member.Endpoint), "check", "perf"]),
            ClientCount
        );
        var keys = new CheckKeys(GoText.ToBytes("rate/"), 256, 1024);
        var puts = new CheckPuts(cluster.Clients, keys);
        var run = new LoadRun(
            puts,
            puts.Plan(TimeProvider.System) with
            {
                RatePerSecond = 50,
                Pace = Pace.SharedTurns,
                Duration = TimeSpan.FromSeconds(1),
            }
        );
        var found = await run.RunAsync(CancellationToken.None);
        // The first put is sent at once, and then one every 20 ms, so no machine can exceed 50 puts.
        found.Done.Should().BeInRange(1, 50);
        found.Failures.Should().BeEmpty();
        (await CountAsync("rate/")).Should().Be(found.Done.ToString(System.Globalization.CultureInfo.InvariantCulture));
    }

    [Fact]
    public async Task Datascale_SaysWhatMemoryWasUsed_AndLeavesNothingBehind()
    {
        var run = new CtlRun();
        var passed = await PassesAsync(
            run,
            call => CheckCommands.DatascaleAsync(call, new DatascaleLoad(200, ClientCount)),
            "check",
            "datascale",
            "--auto-compact",
            "--auto-defrag"
        );
        passed.Should().BeTrue();
        var lines = run.Output.Split('\n');
        lines[0]
            .Should()
            .Be(
                "Start data scale check for work load [200 key-value pairs, 1024 bytes per key-value, 5 concurrent clients]."
            );
        lines[2].Should().MatchRegex(@"^Compacted with revision \d+$");
        lines[4].Should().Be($"Defragmented \"{member.Endpoint}\"");
        lines[5].Should().MatchRegex(Memory());
        (await CountAsync("/etcdctl-check-datascale/")).Should().Be("0");
    }

    [Theory]
    [InlineData("perf", "'kvctl del --prefix held/'")]
    [InlineData("datascale", "kvctl del --prefix held/")]
    public async Task Check_OfAPrefixWithKeys_IsRefusedAndTouchesNone(string check, string advice)
    {
        (await new CtlRun().RunAtAsync(member.Endpoint, "put", "held/a", "b")).Should().Be(0);
        var run = new CtlRun();
        (await run.RunAtAsync(member.Endpoint, "check", check, "--prefix", "held/")).Should().Be(3);
        run.Errors.Should().Be($"Error: prefix \"held/\" has keys. Delete with {advice} first\n");
        (await CountAsync("held/")).Should().Be("1");
    }

    [Theory]
    [InlineData("perf")]
    [InlineData("datascale")]
    public async Task Check_WithAnUnknownLoad_IsRefused(string check)
    {
        var run = new CtlRun();
        (await run.RunAtAsync(member.Endpoint, "check", check, "--load", "q")).Should().Be(4);
        run.Errors.Should().Be("Error: unknown load option q\n");
    }

    [Fact]
    public async Task Perf_StoppedByASignal_CleansUpAndGivesNoVerdict()
    {
        using var stopping = new CancellationTokenSource();
        var outside = new CtlRun();
        var call = new Invocation
        {
            Line = CommandLine.Parse(
                CommandTree.Root,
                [.. CtlWords.At(member.Endpoint), "check", "perf", "--prefix", "stopped/"]
            ),
            Environment = outside.Environment,
            Stopping = stopping.Token,
        };
        using var watching = new Client.KvClient(member.Endpoint);
        await using var watch = await watching.Watch.StartAsync(Client.KeyRange.Prefix("stopped/"));
        var check = CheckCommands.PerfAsync(call, new PerfLoad(100, ClientCount, TimeSpan.FromMinutes(1)));
        await watch.ReadAsync(CancellationToken.None);
        await stopping.CancelAsync();
        await Awaiting(() => check).Should().ThrowAsync<OperationCanceledException>();
        outside.Output.Should().Be("");
        (await CountAsync("stopped/")).Should().Be("0");
    }

    private async Task<bool> PassesAsync(CtlRun run, Func<Invocation, Task> check, params string[] words)
    {
        try
        {
            using var call = run.Parse([.. CtlWords.At(member.Endpoint), .. words]);
            await check(call);
            return true;
        }
        catch (CtlException failed)
        {
            (failed.Code, failed.Message).Should().Be((ExitCode.Error, ""));
            return false;
        }
    }

    private async Task<string> CountAsync(string prefix)
    {
        var run = new CtlRun();
        (await run.RunAtAsync(member.Endpoint, "get", prefix, "--prefix", "--count-only", "-w", "fields"))
            .Should()
            .Be(0);
        return run.Output.Split('\n').Single(line => line.StartsWith("\"Count\"", StringComparison.Ordinal)).Split(' ')[
            ^1
        ];
    }

    [GeneratedRegex(@"^PASS: Approximate system memory used : -?\d+\.\d\d MB\.$")]
    private static partial Regex Memory();
}
