using System.Globalization;
using System.Text.Json;
using KvStore.Testing;

namespace KvStore.Load.Tests;

/// <summary>Runs `kvctl bench` against a real member.</summary>
[Trait("Tier", "e2e")]
public sealed class BenchCommandTests(OneMember member) : IClassFixture<OneMember>
{
    [Fact]
    public async Task Bench_OfEachKind_CountsWhatTheServerDid()
    {
        var before = await RevisionAsync();
        // 200 puts of sequential keys write all 100 keys, so that the reads below find them.
        var put = await RunAsync(
            "put",
            "--sequential-keys",
            "--key-space",
            "100",
            "--total",
            "200",
            "--clients",
            "10",
            "--conns",
            "2",
            "--key-prefix",
            "b/"
        );
        Figures(put).Should().Be((200, 0));
        (await RevisionAsync()).Should().Be(before + 200);

        Figures(await RunAsync("range", "--key-space", "100", "--total", "50", "--key-prefix", "b/"))
            .Should()
            .Be((50, 0));
        Figures(await RunAsync("range", "--key-space", "100", "--total", "50", "--consistency", "s"))
            .Should()
            .Be((50, 0));
        Figures(await RunAsync("mixed", "--key-space", "100", "--total", "50", "--read-percent", "100"))
            .Should()
            .Be((50, 0));
        Figures(await RunAsync("list", "--key-prefix", "b/", "--limit", "10", "--total", "5")).Should().Be((5, 0));
        Figures(await RunAsync("list", "--key-prefix", "b/", "--count-only", "--total", "5")).Should().Be((5, 0));
        Figures(await RunAsync("list", "--key-prefix", "b/", "--stream", "--total", "5")).Should().Be((5, 0));
        Figures(await RunAsync("lease-keepalive", "--leases", "5", "--total", "20")).Should().Be((20, 0));
        (await RevisionAsync()).Should().Be(before + 200);

        // No other client writes the key, so each of the 30 transactions passes its comparison and makes one revision.
        Figures(await RunAsync("txn", "--key-space", "1", "--total", "30", "--key-prefix", "t/")).Should().Be((30, 0));
        (await RevisionAsync()).Should().Be(before + 230);
    }

    [Fact]
    public async Task BenchWatch_DeliversEveryEventToEveryWatcher()
    {
        var result = await RunAsync(
            "watch",
            "--watchers",
            "6",
            "--streams",
            "3",
            "--watch-conns",
            "2",
            "--stuck",
            "2",
            "--total",
            "40",
            "--clients",
            "4",
            "--key-space",
            "10"
        );

        Figures(result.GetProperty("events")).Should().Be((240, 0));
        Figures(result.GetProperty("puts")).Should().Be((40, 0));
        result.GetProperty("missing").GetInt64().Should().Be(0);
    }

    // A stall moves calls between the warm-up and the measured time, so only their sums are certain. WatchRunTests
    // controls the clock, and checks the border.
    [Fact]
    public async Task BenchWatch_WithAWarmUp_AccountsForEveryEvent()
    {
        var result = await RunAsync(
            "watch",
            "--watchers",
            "2",
            "--streams",
            "1",
            "--watch-conns",
            "1",
            "--rate",
            "40",
            "--warm-up",
            "1s",
            "--duration",
            "500ms"
        );

        static long Total(JsonElement calls) =>
            calls.GetProperty("done").GetInt64() + calls.GetProperty("done_unmeasured").GetInt64();
        var puts = Total(result.GetProperty("puts"));
        puts.Should().BeInRange(1, 60);
        Total(result.GetProperty("events")).Should().Be(2 * puts);
        result.GetProperty("missing").GetInt64().Should().Be(0);
    }

    [Fact]
    public async Task Bench_AsText_ShowsThePercentilesAndWritesThePage()
    {
        using var folder = new TestFolder();
        var page = folder.Combine("page.html");

        var result = await Kvctl.At(member.Endpoint).RunAsync("bench", "put", "--total", "100", "--report", page);

        (result.ExitCode, result.Errors).Should().Be((0, ""));
        result.Output.Should().Contain("put\n  100 in ");
        result.Output.Should().Contain("99.9 %");
        (await File.ReadAllTextAsync(page)).Should().Contain("<polyline");
    }

    [Fact]
    public async Task Report_IntoANamedPipe_ReachesItsReader()
    {
        using var folder = new TestFolder();
        var pipe = folder.Combine("pipe");
        (await ChildProcess.RunAsync("mkfifo", [pipe])).ExitCode.Should().Be(0);
        var reader = ChildProcess.RunAsync("cat", [pipe]);

        await RunAsync("put", "--total", "10", "--fail-on-errors", "--report", pipe);

        (await reader).Output.Should().EndWith("</html>\n");
    }

    [Theory]
    [InlineData("--clients must be from 1 to 1000000, not 0", "put", "--clients", "0")]
    [InlineData("--rate must be a number of calls per second, not \"fast\"", "put", "--rate", "fast")]
    [InlineData("--read-percent must be from 0 to 100, not 101", "mixed", "--read-percent", "101")]
    [InlineData("kvctl bench put accepts no arguments", "put", "more")]
    [InlineData("--key-prefix must not be empty, because all keys with it are watched", "watch", "--key-prefix=")]
    public async Task Bench_WithAValueOutOfBounds_NamesThem(string error, params string[] arguments)
    {
        var result = await Kvctl.At(member.Endpoint).RunAsync(["bench", .. arguments]);

        (result.ExitCode, result.Errors).Should().Be((128, $"Error: {error}\n"));
    }

    [Fact]
    public async Task Bench_OfAServerThatIsNotThere_Fails()
    {
        var result = await Kvctl.Plain.RunAsync(
            "--endpoints",
            string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{FreePorts.Take(1)[0]}"),
            "bench",
            "put",
            "--total",
            "3"
        );

        result.ExitCode.Should().Be(1);
        result.Errors.Should().StartWith("Error: put: no call succeeded (Unavailable: ");
    }

    private static (long Done, int Failures) Figures(JsonElement result)
    {
        result
            .GetProperty("latency")
            .GetProperty("count")
            .GetInt64()
            .Should()
            .Be(result.GetProperty("done").GetInt64());
        return (result.GetProperty("done").GetInt64(), result.GetProperty("failures").EnumerateObject().Count());
    }

    private async Task<JsonElement> RunAsync(params string[] arguments)
    {
        var result = await Kvctl.At(member.Endpoint).RunAsync(["bench", .. arguments, "-w", "json"]);
        (result.ExitCode, result.Errors).Should().Be((0, ""));
        return JsonElement.Parse(result.Output);
    }

    private async Task<long> RevisionAsync()
    {
        var result = await Kvctl.At(member.Endpoint).RunAsync("get", "none", "-w", "json");
        return JsonElement.Parse(result.Output).GetProperty("header").GetProperty("revision").GetInt64();
    }
}
