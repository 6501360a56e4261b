using System.Text.Json.Nodes;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

[Trait("Tier", "e2e")]
public sealed class TopCommandTests(OneMember member)
{
    private static readonly string[] _patient = ["--command-timeout=1m", "--dial-timeout=1m"];

    /// <summary>
    /// Some Helm charts make each member advertise a load-balanced service in addition to its own URL.
    /// </summary>
    [Fact]
    public async Task Members_ThatAlsoAdvertiseASharedUrl_AreEachAskedAtTheirOwn()
    {
        using var cluster = await ProcessCluster.MakeAsync(new() { Members = 2 });
        var members = cluster.Members;
        // The first member's URL stands in for the load balancer's. Both members advertise it as their first client
        // URL.
        var shared = $"http://{members[0].Endpoint}";
        var first = members[0];
        using var second = members[1]
            .With("--advertise-client-urls", $"{shared},http://localhost:{members[1].ClientPort}");
        first.Start();
        second.Start();
        await first.UntilReadyAsync();
        await Until.TrueAsync(async () =>
            (await RunAsync(first.Endpoint, "member", "list")).Contains("localhost", StringComparison.Ordinal)
        );

        // Runs ten times, because a client starts at a random endpoint.
        for (var run = 0; run < 10; run++)
        {
            var report = JsonNode.Parse(await RunAsync(first.Endpoint, "top", "-w", "json", "--interval=0"))!;
            report["members"]!.AsArray().Should().HaveCount(2);
        }
    }

    /// <summary>The calls are serializable reads, which no election can disturb.</summary>
    [Fact]
    public async Task Cluster_GivenOneEndpoint_IsSummed_AndAMemberThatIsDownIsNamed()
    {
        using var cluster = await ProcessCluster.StartAsync(new() { Members = 2 });
        var first = cluster.Members[0];
        var second = cluster.Members[1];
        foreach (var each in cluster.Members)
            await RunAsync(each.Endpoint, "get", "/a/k", "--consistency=s");

        string[] top = ["top", "/a", "-w", "json", "--window=5m", "--interval=0"];
        JsonNode? report = null;
        // Retries, because the first member may not have learned the second member's client URL yet.
        await Until.TrueAsync(async () =>
            (report = JsonNode.Parse(await RunAsync(first.Endpoint, top)))!["members"]!.AsArray().Count == 2
        );
        ((int)report!["prefixes"]![0]!["reads"]!).Should().Be(2);

        await second.KillAsync();
        var run = new CtlRun();
        // Retries, because on a busy machine the timeout of one second may also end the call to the running member.
        await Until.TrueAsync(async () =>
            await (run = new CtlRun()).RunAsync(["--endpoints", first.Endpoint, "--command-timeout=1s", .. top]) == 1
            && run.Output.Length > 0
        );
        report = JsonNode.Parse(run.Output)!;
        ((int)report["total"]!["reads"]!).Should().Be(1);
        report["members"]!.AsArray().Select(each => $"{each!["error"]}".Length > 0).Should().Equal(false, true);
        run.Errors.Should().Be("Error: the figures are incomplete: no report from m2\n");
    }

    [Fact]
    public async Task Member_ThatAdvertisesClearText_IsNotCalled_IfAllEndpointsUseTls()
    {
        using var cluster = await ProcessCluster.MakeAsync(new() { Members = 2 });
        var secure = "https://" + cluster.Members[0].Endpoint;
        var first = cluster
            .Members[0]
            .With("--auto-tls", "--listen-client-urls", secure, "--advertise-client-urls", secure);
        var second = cluster.Members[1];
        await cluster.StartMembersAsync(first, second);

        string[] top = ["--insecure-skip-tls-verify", "top", "-w", "json", "--interval=0"];
        var run = new CtlRun();
        // Retries, because the first member may not have learned the second member's client URL yet.
        await Until.TrueAsync(async () =>
        {
            await (run = new CtlRun()).RunAsync(["--endpoints", secure, .. _patient, .. top]);
            return JsonNode.Parse(run.Output)!["members"]!.AsArray().Count == 2;
        });

        JsonNode.Parse(run.Output)!["members"]!
            .AsArray()
            .Select(each => $"{each!["error"]}")
            .Should()
            .Equal("", "the member advertises no address with TLS; add its address to --endpoints");
        run.Errors.Should().Be("Error: the figures are incomplete: no report from m2\n");
        await RunAsync($"{secure},http://{second.Endpoint}", top);
    }

    [Fact]
    public async Task Put_OnARealMember_IsInTheTableTheStagesAndTheMetrics()
    {
        using var folder = new TestFolder();
        using var server = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--metrics-prefix-depth=1",
            "--metrics-prefix-delimiter=:"
        );
        server.Start();
        await server.UntilReadyAsync();
        await RunAsync(server.Endpoint, "put", "a:k", "value");

        (await RunAsync(server.Endpoint, "top", "--delimiter=:", "--window=5m", "--interval=100ms"))
            .Should()
            .MatchRegex(@"\na: +1 +8 B +0 B ")
            .And.Contain("\nPut a:k ")
            .And.NotContain("\e");
        var stages = JsonNode.Parse(
            await RunAsync(server.Endpoint, "top", "a", "--window=5m", "--interval=0", "-w", "json")
        )!["slowest"]![0]!["stages_ms"]!.AsObject();
        // The slowest call must report time for these stages. "disk" is left out, because an fsync may take no time on
        // an in-memory file system.
        stages
            .Where(stage => (double)stage.Value! > 0)
            .Select(stage => stage.Key)
            .Should()
            .Contain(["receive", "consensus", "apply", "answer"]);
        using var http = new HttpClient();
        (await http.GetStringAsync(new Uri($"http://{server.Endpoint}/metrics")))
            .Should()
            .Contain("\nkvstore_prefix_bytes{prefix=\"a:\"} 8\n");
        await RunAsync(member.Endpoint, "put", "top/secret", "value");
        (await http.GetStringAsync(new Uri($"http://{member.Endpoint}/metrics")))
            .Should()
            .NotContain("kvstore_prefix_bytes{");
    }

    [Fact]
    public async Task Kubernetes_HasARowForEachKind_WithoutTheReadsOfTheConsole()
    {
        using var folder = new TestFolder();
        using var server = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        server.Start();
        await server.UntilReadyAsync();
        foreach (var key in new[] { "/registry/pods/shop/web", "/registry/secrets/shop/token", "compact_rev_key" })
            await RunAsync(server.Endpoint, "put", key, "value");
        await RunAsync(server.Endpoint, "get", "/registry/pods/shop/web");
        await using (var console = await RunningConsole.StartAsync(server.Endpoint))
            await console.LinesAsync(
                "measure",
                new
                {
                    prefix = "",
                    delimiter = RunningConsole.Base64("/"),
                    folders = RunningConsole.Base64("/registry/"),
                }
            );

        string[] top = ["top", "--window=5m", "--interval=0"];
        (await RunAsync(server.Endpoint, top)).Should().ContainAll("\n/registry/pods/ ", "\n/registry/secrets/ ");
        (await RunAsync(server.Endpoint, [.. top, "--depth=1"])).Should().Contain("\n/registry/ ");
        ((int)JsonNode.Parse(await RunAsync(server.Endpoint, [.. top, "-w", "json"]))!["total"]!["reads"]!)
            .Should()
            .Be(1);
    }

    [Fact]
    public async Task Etcd_IsSaidToLackTop()
    {
        using var folder = new TestFolder();
        using var etcd = ServerProcess.OneMember(Checkout.Etcd, folder.Combine("data"));
        etcd.Start();
        await etcd.UntilReadyAsync();
        var run = new CtlRun();

        (await run.RunAsync(["--endpoints", etcd.Endpoint, .. _patient, "top"])).Should().Be(4);

        run.Errors.Should().Be("Error: the server does not support top: it is etcd or a gRPC proxy\n");
    }

    [Theory]
    [InlineData("q", 0)]
    [InlineData("\u0003", 130)]
    public async Task LiveView_AfterKeysAndAResize_RestoresTheTerminal(string key, int code)
    {
        using var folder = new TestFolder();
        await File.WriteAllTextAsync(
            folder.Combine("steps"),
            $"""
            trap : INT
            stty cols 50 rows 20
            tty >tty
            before=$(stty -g)
            TERM=xterm env --default-signal {Checkout.Ctl} --endpoints {member.Endpoint} {string.Join(
                ' ',
                _patient
            )} top --interval=1h
            code=$?
            [ "$(stty -g)" = "$before" ] && echo "unchanged after $code"
            """
        );
        using var terminal = ChildProcess.Start(
            "script",
            ["-qefc", "exec bash steps", "/dev/null"],
            folder: folder.Path
        );
        await UntilShownAsync("PREFIX");
        terminal.Output.Should().NotContain("OUT/s");
        await ChildProcess.RunAsync("sh", ["-c", $"stty -F $(cat {folder.Combine("tty")}) cols 150"]);
        await UntilShownAsync("OUT/s");
        // The escape sequences of F2, Shift+F2 and the keypad's 1 end with Q or q, but must not quit the view.
        await TypeAsync("\eOQ\e[1;2Q\eOq" + "s+");
        await UntilShownAsync("sort (writes)   + -: depth (2)");
        await TypeAsync(key);
        await terminal.WaitForExitAsync(TimeSpan.FromMinutes(1));
        terminal.Output.Should().ContainAll("\e[?25h\e[?1049l", $"unchanged after {code}");

        Task UntilShownAsync(string text) =>
            Until.TrueAsync(() => terminal.Output.Contains(text, StringComparison.Ordinal));

        async Task TypeAsync(string keys)
        {
            await terminal.Input.WriteAsync(keys);
            await terminal.Input.FlushAsync();
        }
    }

    [Theory]
    [InlineData("--depth", "4294967297")]
    [InlineData("--delimiter", "")]
    [InlineData("--window", "6m")]
    [InlineData("--interval", "-1s")]
    [InlineData("--rows", "-1")]
    [InlineData("--sort", "name")]
    public async Task Flag_OutsideItsLimits_IsNamed(string flag, string value)
    {
        var run = new CtlRun();
        (await run.RunAsync("--endpoints", member.Endpoint, "top", flag, value)).Should().Be(128);
        run.Errors.Should().StartWith($"Error: {flag} must ");
    }

    [Fact]
    public void LetterT_MeansTxn_AsInEtcdctl() => CommandLine.FindChild(CommandTree.Root, "t")!.Name.Should().Be("txn");

    private static async Task<string> RunAsync(string endpoint, params string[] words)
    {
        var run = new CtlRun();
        (await run.RunAsync(["--endpoints", endpoint, .. _patient, .. words])).Should().Be(0, run.Errors);
        return run.Output;
    }
}
