using System.CommandLine;
using KvStore.Client;
using KvStore.DevServer;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.TestServer.Tests;

public sealed class DevServerTests : ServerFixture
{
    [Fact]
    public async Task Serve_FlagsAndVariables_SaysWhatItIsAndServesUntilStopped()
    {
        using var stop = new CancellationTokenSource();
        using var log = new Log();
        var run = RunAsync(
            "--listen-client-urls=http://localhost:0 --advertise-client-urls http://kv.test:2379",
            new() { ["ETCD_NAME"] = "laptop" },
            log,
            stop.Token
        );
        using var client = new KvClient(await log.Endpoint.Task.WaitAsync(Timeouts.Usual));

        var member = (await client.Cluster.ListAsync(new MemberListRequest())).Members.Single();
        await stop.CancelAsync();

        (member.Name, member.ClientURLs.Single()).Should().Be(("laptop", "http://kv.test:2379"));
        (await run.WaitAsync(Timeouts.Usual)).Should().Be(0);
        log.ToString().Should().Contain("Its data is in memory and is lost when it stops.");
    }

    [Theory]
    [InlineData("--data-dir=d", 2, "--data-dir is not supported here")]
    [InlineData("--cert-file c.pem", 2, "--cert-file is not supported here")]
    [InlineData("gateway start", 2, "gateway is not supported here")]
    [InlineData("--listen-client-urls https://127.0.0.1:0", 2, "write http://HOST:PORT")]
    [InlineData("--advertise-client-urls http://127.0.0.1", 2, "write http://HOST:PORT")]
    [InlineData("--listen-client-urls http://kv.test:0", 2, "expected IP in URL for binding")]
    [InlineData("", 1, "cannot listen on 127.0.0.1:")]
    public async Task Serve_UnusableSetting_IsRefused(string arguments, int exitCode, string error)
    {
        using var log = new Log();
        (await RunAsync(arguments, new() { ["ETCD_LISTEN_CLIENT_URLS"] = Server.Endpoint }, log)).Should().Be(exitCode);
        log.ToString().Should().Contain(error);
    }

    [Fact]
    public async Task Serve_UnsupportedVariable_IsRefused()
    {
        using var log = new Log();
        (await RunAsync($"--listen-client-urls {Server.Endpoint}", new() { ["ETCD_DATA_DIR"] = "d" }, log))
            .Should()
            .Be(2);
        log.ToString().Should().Contain("ETCD_DATA_DIR is not supported here");
    }

    private static Task<int> RunAsync(
        string arguments,
        Dictionary<string, string> environment,
        Log log,
        CancellationToken stop = default
    ) =>
        new ServeCommand(environment)
            .Parse(arguments)
            .InvokeAsync(new InvocationConfiguration { Error = log, ProcessTerminationTimeout = null }, stop);

    private sealed class Log : StringWriter
    {
        public TaskCompletionSource<string> Endpoint { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override void WriteLine(string? value)
        {
            base.WriteLine(value);
            if (value?.Split("ready to serve client requests at ") is [_, var endpoint])
                Endpoint.SetResult(endpoint);
        }
    }
}
