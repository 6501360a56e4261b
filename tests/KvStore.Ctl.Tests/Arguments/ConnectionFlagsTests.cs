using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>Checks that kvctl's global flags take effect in its client and in its requests.</summary>
[Trait("Tier", "e2e")]
public sealed class ConnectionFlagsTests(OneMember member)
{
    [Theory]
    [InlineData("0s", "0s", null, 20)]
    [InlineData("2s", "6s", 10, 6)]
    [InlineData("30s", "1m", 30, 60)]
    public void KeepAlive_IsNeverMoreOftenThanServersTake_AndNoneForZero(
        string time,
        string timeout,
        int? expectedTime,
        int expectedTimeout
    )
    {
        var options = OptionsOf(
            "--keepalive-time",
            time,
            "--keepalive-timeout",
            timeout,
            "--dial-timeout",
            "3s",
            "--command-timeout",
            "4s"
        );
        (options.KeepAliveTime?.TotalSeconds).Should().Be(expectedTime);
        options.KeepAliveTimeout.TotalSeconds.Should().Be(expectedTimeout);
        (options.ConnectTimeout.TotalSeconds, options.CallTimeout!.Value.TotalSeconds).Should().Be((3, 4));
    }

    [Fact]
    public void DialTimeout_EndsAnAttemptAfterTwoSeconds_OnlyIfItIsGiven()
    {
        OptionsOf().ConnectTimeout.Should().Be(TimeSpan.FromSeconds(30));
        OptionsOf("--dial-timeout=2s").ConnectTimeout.Should().Be(TimeSpan.FromSeconds(2));
    }

    [Theory]
    [InlineData(":2379", "https://:2379")]
    [InlineData("unixs:member.sock", "unixs:member.sock")]
    [InlineData("unix:member.sock", "unix:member.sock")]
    public void Endpoint_WithTlsFlags_GetsASchemeUnlessItIsASocket(string given, string expected) =>
        OptionsOf("--endpoints", given, "--insecure-skip-tls-verify").Endpoints.Should().Equal(expected);

    [Fact]
    public void Token_IsTakenInPlaceOfTheUser()
    {
        var options = OptionsOf("--auth-jwt-token", "abc.def", "--user", "root:secret");
        (options.Token, options.User, options.Password).Should().Be(("abc.def", null, null));
        options = OptionsOf("--user", "root", "--password", "a:b");
        (options.Token, options.User, options.Password).Should().Be((null, "root", "a:b"));
    }

    [Fact]
    public async Task MaxRequestBytes_RefusesWhatIsLarger_BeforeItIsSent()
    {
        var run = new CtlRun();
        (await run.RunAtAsync(member.Endpoint, "--max-request-bytes", "20", "put", "larger", new string('v', 30)))
            .Should()
            .Be(1);
        run.Errors.Should()
            .Be(
                "Error: rpc error: code = ResourceExhausted desc = trying to send message larger than max (40 vs. 20)\n"
            );
        (await run.RunAtAsync(member.Endpoint, "get", "larger")).Should().Be(0);
        run.Output.Should().Be("");
        OptionsOf().SendBytesMax.Should().Be(2 * 1024 * 1024);
    }

    [Fact]
    public async Task MaxRecvBytes_RefusesALargerAnswer()
    {
        var run = new CtlRun();
        (await run.RunAtAsync(member.Endpoint, "put", "received", new string('v', 200))).Should().Be(0);
        (await run.RunAtAsync(member.Endpoint, "--max-recv-bytes", "100", "get", "received")).Should().Be(1);
        run.Errors.Should().Contain("code = ResourceExhausted desc = ");
        run.Output.Should().Be("OK\n");
    }

    [Fact]
    public async Task Stream_PrintsWhatAGetPrints_InEveryFormat()
    {
        var run = new CtlRun();
        for (var number = 0; number < 30; number++)
            (await run.RunAtAsync(member.Endpoint, "put", $"streamed/{number:d2}", new string('v', 100)))
                .Should()
                .Be(0);
        foreach (var format in new[] { "simple", "json", "fields", "protobuf" })
        {
            string[] words = ["--endpoints", member.Endpoint, "get", "streamed/", "--prefix", "-w", format];
            CtlRun plain,
                streamed,
                again;
            do
            {
                plain = new CtlRun();
                streamed = new CtlRun();
                again = new CtlRun();
                (
                    await plain.RunAsync(words),
                    await streamed.RunAsync([.. words, "--stream"]),
                    await again.RunAsync(words)
                )
                    .Should()
                    .Be((0, 0, 0));
                // Retries if another test wrote between the two plain gets, which changes the header's revision.
            } while (plain.Output != again.Output);

            plain.Output.Should().NotBe("");
            streamed.Output.Should().Be(plain.Output);
        }
    }

    [Fact]
    public async Task Debug_TellsOfConnectionsAndCalls()
    {
        var run = new CtlRun();
        (await run.RunAtAsync(member.Endpoint, "--debug", "get", "nothing")).Should().Be(0);
        run.Errors.Should().Contain($"http://{member.Endpoint}/: connecting\n");
        run.Errors.Should().Contain($"http://{member.Endpoint}/etcdserverpb.KV/Range: answered by HTTP 200\n");
    }

    [Fact]
    public async Task DiscoverySrv_FindsTheEndpoints_AndWinsOverThoseGiven()
    {
        using var names = new NameServer();
        var port = int.Parse(member.Endpoint.Split(':')[1], System.Globalization.CultureInfo.InvariantCulture);
        names.Add("_etcd-client-blue._tcp.example.com", ("127.0.0.1", port));
        var run = new CtlRun { Names = names };
        (
            await run.RunAsync(
                "--discovery-srv",
                "example.com",
                "--discovery-srv-name",
                "blue",
                "--endpoints",
                "127.0.0.1:1",
                "put",
                "found",
                "v"
            )
        )
            .Should()
            .Be(0);
        (run.Output, run.Errors).Should().Be(("OK\n", ""));
    }

    [Fact]
    public async Task DiscoverySrv_WithoutRecords_IsRefusedInEtcdctlsWords()
    {
        using var names = new NameServer();
        var run = new CtlRun { Names = names };
        (await run.RunAsync("-d", "example.com", "get", "a")).Should().Be(1);
        run.Errors.Should()
            .Be(
                "Error: dns lookup errors: lookup _etcd-client-ssl._tcp.example.com: no such host and lookup _etcd-client._tcp.example.com: no such host\n"
            );
    }

    [Fact]
    public async Task InsecureDiscovery_Refused_DropsClearTextAndExpectsTheDomainsCertificate()
    {
        using var names = new NameServer();
        names.Add("_etcd-client._tcp.example.com", ("a.example.com", 1));
        names.Add("_etcd-client-ssl._tcp.example.com", ("b.example.com", 2));
        var run = new CtlRun { Names = names };
        var line = run.Parse("get", "a", "--discovery-srv=example.com", "--insecure-discovery=false").Line;
        var found = await DiscoveredEndpoints.FindAsync(
            line,
            run.Environment.Names,
            run.Environment.Errors,
            CancellationToken.None
        );
        var call = new Invocation
        {
            Line = line,
            Environment = run.Environment,
            Stopping = CancellationToken.None,
            Discovered = found,
        };
        run.Errors.Should().Be("ignoring discovered insecure endpoint \"http://a.example.com:1\"\n");
        call.ClientOptions.Endpoints.Should().Equal("https://b.example.com:2");
        call.ClientOptions.Tls!.ServerName.Should().Be("example.com");
    }

    private static KvClientOptions OptionsOf(params string[] flags) =>
        new CtlRun().Parse([.. flags, "get", "a"]).ClientOptions;
}
