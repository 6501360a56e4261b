using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Text;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Requests that the console refuses unread have no body in these tests, because closing a socket with unread data may
/// reset it before the response arrives.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class ConsoleGuardTests(OneMember member)
{
    [Theory]
    [InlineData("Authorization", "", 401)]
    [InlineData("Authorization", "Bearer 000000000000000000000000000000000000000000000000", 401)]
    [InlineData("Origin", "http://127.0.0.1:1", 403)]
    [InlineData("Origin", "null", 403)]
    [InlineData("Host", "127.0.0.1:1", 403)]
    [InlineData("Host", "other.invalid", 404)]
    [InlineData("Content-Length", "5242881", 413)]
    [InlineData("Content-Length", "0", 400)]
    [InlineData("Authorization", "", 401, "edit")]
    [InlineData("Origin", "http://127.0.0.1:1", 403, "edit")]
    [InlineData("Origin", "null", 403, "delete")]
    [InlineData("Host", "127.0.0.1:1", 403, "delete")]
    public async Task Call_WithOneWrongHeader_IsRefused(string name, string value, int status, string call = "session")
    {
        await using var console = await RunningConsole.StartAsync(member.Endpoint, "--edit");
        var root = console.Http.BaseAddress!;
        var headers = new Dictionary<string, string>
        {
            ["Host"] = root.Authority,
            ["Origin"] = $"http://{root.Authority}",
            ["Authorization"] = $"{console.Http.DefaultRequestHeaders.Authorization}",
            ["Content-Length"] = "0",
            [name] = value,
        };
        using var connection = new TcpClient();
        await connection.ConnectAsync(IPAddress.Loopback, root.Port);
        var lines = string.Concat(
            headers.Where(header => header.Value != "").Select(header => $"{header.Key}: {header.Value}\r\n")
        );
        await connection
            .GetStream()
            .WriteAsync(Encoding.ASCII.GetBytes($"POST /api/{call} HTTP/1.1\r\nConnection: close\r\n{lines}\r\n"));
        using var answer = new StreamReader(connection.GetStream());
        (await answer.ReadToEndAsync()).Should().StartWith($"HTTP/1.1 {status} ");
    }

    [Fact]
    public async Task Consoles_ListenOnLoopback_WithTokensOfTheirOwn()
    {
        await using var first = await RunningConsole.StartAsync(member.Endpoint);
        await using var second = await RunningConsole.StartAsync(member.Endpoint);
        first.Http.DefaultRequestHeaders.Authorization.Should().NotBe(second.Http.DefaultRequestHeaders.Authorization);
        IPGlobalProperties
            .GetIPGlobalProperties()
            .GetActiveTcpListeners()
            .Should()
            .NotContain(new IPEndPoint(IPAddress.Any, first.Http.BaseAddress!.Port));

        var third = new CtlRun();
        (
            await third.RunAsync(
                "console",
                "--endpoints",
                member.Endpoint,
                "--command-timeout=1m",
                $"--port={first.Http.BaseAddress.Port}"
            )
        )
            .Should()
            .Be(1);
        third.Errors.Should().EndWith("choose another --port\n");
    }

    [Theory]
    [InlineData("--port=65536", "invalid --port 65536")]
    [InlineData("extra", "accepts no arguments")]
    public async Task Command_WithInvalidWords_SaysWhy(string word, string error)
    {
        var run = new CtlRun();
        (await run.RunAsync("console", "--endpoints", member.Endpoint, word)).Should().Be(128);
        run.Errors.Should().Contain(error);
    }

    [Fact]
    public async Task Call_Beyond32Running_IsRefused()
    {
        await using var console = await RunningConsole.StartAsync(member.Endpoint);
        var watches = await Task.WhenAll(
            Enumerable
                .Range(0, 32)
                .Select(_ =>
                    console.Http.SendAsync(
                        RunningConsole.Request("watch", new { prefix = RunningConsole.Base64("console-quiet/") }),
                        HttpCompletionOption.ResponseHeadersRead
                    )
                )
        );
        await console.CallAsync("session", "", HttpStatusCode.TooManyRequests);
        foreach (var watch in watches)
            watch.EnsureSuccessStatusCode().Dispose();
    }

    [Fact]
    public async Task Changes_WithoutTheWriteFlag_AreRefused()
    {
        await using var console = await RunningConsole.StartAsync(member.Endpoint);
        foreach (var name in new[] { "disarm", "compact", "defragment" })
            (await console.CallAsync(name, new { }, HttpStatusCode.Forbidden))["error"]!
                .ToString()
                .Should()
                .Contain("--write");
        await console.CallAsync("put", new { }, HttpStatusCode.NotFound);
        (await console.Http.GetAsync("api/compact")).StatusCode.Should().Be(HttpStatusCode.MethodNotAllowed);
    }

    [Theory]
    [InlineData("tree", "{", "request")]
    [InlineData("tree", "[]", "request")]
    [InlineData("tree", """{"prefix":1}""", "request")]
    [InlineData("watch", """{"prefix":"*"}""", "prefix")]
    [InlineData("history", "{}", "key")]
    [InlineData("value", """{"key":"YQ==","revision":"-1"}""", "revision")]
    [InlineData("value", """{"key":"YQ==","revision":"9223372036854775808"}""", "revision")]
    [InlineData("lease", """{"id":"x"}""", "id")]
    [InlineData("compact", "{}", "revision")]
    [InlineData("search", "{}", "part")]
    [InlineData("measure", """{"folders":","}""", "folders")]
    [InlineData("sizes", """{"folders":"YQ==,*"}""", "folders")]
    [InlineData("edit", """{"key":"YQ==","revision":"1"}""", "value")]
    [InlineData("edit", """{"key":"YQ==","value":""}""", "revision")]
    [InlineData("delete", """{"revision":"1"}""", "key")]
    public async Task Call_WithAnInvalidArgument_NamesIt(string name, string body, string argument)
    {
        await using var console = await RunningConsole.StartAsync(member.Endpoint, "--write", "--edit");
        (await console.CallAsync(name, body, HttpStatusCode.BadRequest))["error"]!
            .ToString()
            .Should()
            .StartWith($"invalid {argument}: ");
    }

    [Fact]
    public async Task Page_IsUnder200KB_AndLoadsNothingFromElsewhere()
    {
        await using var console = await RunningConsole.StartAsync(member.Endpoint);
        var bytes = 0L;
        foreach (
            var file in Directory
                .GetFiles(Path.Combine(Checkout.Root, "src/Apps/KvStore.Ctl/Console/Page"))
                .Where(file => Path.GetExtension(file) != ".ts")
        )
        {
            using var response = (await console.Http.GetAsync(Path.GetFileName(file))).EnsureSuccessStatusCode();
            response
                .Headers.GetValues("Content-Security-Policy")
                .Single()
                .Should()
                .StartWith("default-src 'none';")
                .And.NotContain("unsafe");
            (await response.Content.ReadAsStringAsync())
                .Should()
                .NotMatchRegex("innerHTML|outerHTML|insertAdjacentHTML|https?://(?!www.w3.org/2000/svg)");
            bytes += response.Content.Headers.ContentLength!.Value;
        }

        bytes.Should().BeInRange(10_000, 199_999);
        (await console.Http.GetAsync("missing.js")).StatusCode.Should().Be(HttpStatusCode.NotFound);
    }
}
