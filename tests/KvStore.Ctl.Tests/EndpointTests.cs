using System.Net;
using System.Net.Sockets;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>A slip in an endpoint is an error in one line; one that is silent is passed over.</summary>
[Trait("Tier", "e2e")]
public sealed class EndpointTests(OneMember member)
{
    [Theory]
    [InlineData("put", "k", "v")]
    [InlineData("get", "k")]
    [InlineData("del", "none")]
    [InlineData("lease", "list")]
    public async Task Silent_WhereverItStands_IsPassedOver(params string[] words)
    {
        // The kernel accepts for it, as for a process that is stopped.
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        for (var place = 0; place < 3; place++)
        {
            var endpoints = Enumerable.Repeat(member.Endpoint, 3).ToArray();
            endpoints[place] = silent.LocalEndpoint.ToString()!;
            var run = new CtlRun();
            // Each run begins anywhere: some begin with the silent one.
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
    /// Members advertise what they listen at, and scripts name no host: it is this machine, as to etcdctl.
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

    /// <summary>As etcdctl does; a URL is more than an address anyway.</summary>
    [Fact]
    public async Task PathOfAUrl_IsOverlooked()
    {
        var run = new CtlRun();
        (await run.RunAsync("--endpoints", $"http://{member.Endpoint}/path", "get", "none"), run.Errors)
            .Should()
            .Be((0, ""));
    }

    /// <summary>As etcdctl: each endpoint is answered for, and the exit code is that of the worst.</summary>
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
    public async Task Malformed_AmongOthers_IsOneThatFails(string command, string wrong, string errors)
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
