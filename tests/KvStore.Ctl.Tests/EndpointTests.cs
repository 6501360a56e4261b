using System.Net;
using System.Net.Sockets;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>A malformed endpoint causes a one-line error, and an endpoint that never answers is skipped.</summary>
[Trait("Tier", "e2e")]
public sealed class EndpointTests(OneMember member)
{
    [Theory]
    [InlineData("put", "k", "v")]
    [InlineData("get", "k")]
    [InlineData("del", "none")]
    [InlineData("lease", "list")]
    public async Task SilentEndpoint_AtAnyPosition_IsSkipped(params string[] words)
    {
        // The kernel accepts connections for this listener, but nothing reads them, as with a frozen process.
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        for (var place = 0; place < 3; place++)
        {
            var endpoints = Enumerable.Repeat(member.Endpoint, 3).ToArray();
            endpoints[place] = silent.LocalEndpoint.ToString()!;
            var run = new CtlRun();
            // Each run starts at a random endpoint, so some of the runs start at the silent endpoint.
            for (var i = 0; i < 4; i++)
            {
                var exit = await run.RunAsync([
                    "--endpoints",
                    string.Join(',', endpoints),
                    "--dial-timeout",
                    "1h",
                    .. words,
                ]);
                (exit, run.Errors).Should().Be((0, ""));
            }
        }
    }

    [Theory]
    [InlineData("x y")]
    [InlineData("http://")]
    [InlineData("[::1")]
    [InlineData("a:99999")]
    [InlineData("127.0.0.1:-1")]
    [InlineData("127.0.0.1:2379/path")]
    [InlineData("127.0.0.1:2379/")]
    [InlineData("127.0.0.1:2379?x")]
    [InlineData("127.0.0.1:2379#x")]
    [InlineData("user@127.0.0.1:2379")]
    [InlineData("127.0.0.1:2379/path", "--insecure-skip-tls-verify")]
    public async Task Malformed_IsRefusedInOneLine(string endpoint, params string[] flags)
    {
        var run = new CtlRun();
        (await run.RunAsync(["--endpoints", endpoint, .. flags, "get", "k"])).Should().Be(128);
        (run.Output, run.Errors)
            .Should()
            .Be(
                (
                    "",
                    $"Error: endpoint \"{endpoint.Replace("user@", "***@", StringComparison.Ordinal)}\" is not a host with a port\n"
                )
            );
    }

    [Fact]
    public async Task UnknownScheme_IsRefusedInOneLine()
    {
        var run = new CtlRun();
        (await run.RunAsync("--endpoints", "ftp://x:1", "get", "k")).Should().Be(128);
        (run.Output, run.Errors)
            .Should()
            .Be(("", "Error: endpoint ftp://x:1: unsupported scheme ftp; use http, https, unix or unixs\n"));
    }

    /// <summary>
    /// Members may advertise 0.0.0.0, and scripts may omit the host. Both mean this machine, as they do for etcdctl.
    /// </summary>
    [Theory]
    [InlineData("http://0.0.0.0")]
    [InlineData("0.0.0.0")]
    [InlineData("")]
    public async Task AnyAddress_IsThisMachine(string host)
    {
        var run = new CtlRun();
        (await run.RunAsync("--endpoints", $"{host}:{member.Server.ClientPort}", "get", "none"), run.Errors)
            .Should()
            .Be((0, ""));
    }

    /// <summary>etcdctl also ignores the path of an endpoint's URL.</summary>
    [Fact]
    public async Task PathOfAUrl_IsIgnored()
    {
        var run = new CtlRun();
        (await run.RunAsync("--endpoints", $"http://{member.Endpoint}/path", "get", "none"), run.Errors)
            .Should()
            .Be((0, ""));
    }

    /// <summary>As in etcdctl, each endpoint gets its own result, and one failure makes the exit code 1.</summary>
    [Theory]
    [InlineData(
        "health",
        "",
        " is unhealthy: failed to commit proposal: endpoint \"\" is not a host with a port\nError: unhealthy cluster\n"
    )]
    [InlineData(
        "status",
        "x y",
        "Failed to get the status of endpoint x y (endpoint \"x y\" is not a host with a port)\n"
    )]
    [InlineData(
        "hashkv",
        "",
        "Failed to get the hash of endpoint  (endpoint \"\" is not a host with a port)\nError: endpoint \"\" is not a host with a port\n"
    )]
    public async Task MalformedEndpoint_AmongValidEndpoints_FailsAlone(string command, string wrong, string errors)
    {
        var run = new CtlRun();
        (await run.RunAsync("--endpoints", $"{member.Endpoint},{wrong}", "endpoint", command)).Should().Be(1);
        run.Errors.Should().Be(errors);
        run.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Should()
            .ContainSingle()
            .Which.Should()
            .StartWith(member.Endpoint);
    }

    [Theory]
    [InlineData("status", 2, "Error: etcdclient: no available endpoints\n")]
    [InlineData("hashkv", 2, "Error: etcdclient: no available endpoints\n")]
    [InlineData("health", 0, "")]
    public async Task NoEndpoints_IsWhatItIsToEtcdctl(string command, int exit, string errors)
    {
        var run = new CtlRun();
        (await run.RunAsync("--endpoints", "", "endpoint", command), run.Errors).Should().Be((exit, errors));
    }
}
