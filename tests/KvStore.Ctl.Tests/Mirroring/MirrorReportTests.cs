using System.Net;
using System.Net.Sockets;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

[Trait("Tier", "e2e")]
public sealed class MirrorReportTests(OneMember member)
{
    /// <summary>
    /// The clock runs a hundred times as fast as real time. The mirror's destination is a second prefix on the same
    /// member.
    /// </summary>
    [Fact]
    public async Task Total_IsPrintedEveryThirtySeconds()
    {
        (await new CtlRun().RunAtAsync(member.Endpoint, "put", "from/a", "1")).Should().Be(0);
        using var printed = new Printed();
        using var stopping = new CancellationTokenSource();
        var environment = new CtlRun { Time = new HurriedTime() }.Environment with { Output = printed };
        using var call = new Invocation
        {
            Line = CommandLine.Parse(
                CommandTree.Root,
                [
                    "--endpoints",
                    member.Endpoint,
                    "make-mirror",
                    member.Endpoint,
                    "--prefix",
                    "from/",
                    "--dest-prefix",
                    "to/",
                ]
            ),
            Environment = environment,
            Stopping = stopping.Token,
        };
        var mirroring = call.Command.Run(call);
        while (await printed.NextAsync() != "1\n") { }

        (await new CtlRun().RunAtAsync(member.Endpoint, "put", "from/b", "2")).Should().Be(0);
        while (await printed.NextAsync() != "2\n") { }

        await stopping.CancelAsync();
        await Awaiting(() => mirroring).Should().ThrowAsync<OperationCanceledException>();
    }

    [Theory]
    [InlineData("source", "any/")]
    [InlineData("destination", "no-keys/")]
    [InlineData("destination", "waiting/")]
    public async Task Cluster_ThatIsDown_IsReportedAgainAndAgain(string role, string prefix)
    {
        (await new CtlRun().RunAsync("--endpoints", member.Endpoint, "--command-timeout=1m", "put", "waiting/a", "1"))
            .Should()
            .Be(0);
        using var notListening = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        notListening.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        var down = notListening.LocalEndPoint!.ToString()!;
        var (source, destination) = role == "source" ? (down, member.Endpoint) : (member.Endpoint, down);
        using var printed = new Printed();
        using var stopping = new CancellationTokenSource();
        var environment = new CtlRun { Time = new HurriedTime() }.Environment with { Errors = printed };
        var mirroring = Ctl.Program.RunAsync(
            ["--endpoints", source, "--dial-timeout=1m", "make-mirror", destination, "--prefix", prefix],
            environment,
            stopping.Token
        );
        var reports = 0;
        for (var lines = 0; reports < 2; lines++)
        {
            var line = await printed.NextAsync();
            lines.Should().BeLessThan(200, "the cause is missing in {0}", line);
            if (
                line.Contains($"cannot reach the {role}", StringComparison.Ordinal)
                && line.Contains($"{down}: connect: connection refused", StringComparison.Ordinal)
            )
                reports++;
        }

        await stopping.CancelAsync();
        (await mirroring).Should().Be(ExitCode.Interrupted);
    }

    /// <summary>Queues each written text, so that a test can await it.</summary>
    private sealed class Printed : StringWriter
    {
        private readonly System.Threading.Channels.Channel<string> _texts =
            System.Threading.Channels.Channel.CreateUnbounded<string>();

        public async Task<string> NextAsync() =>
            await _texts.Reader.ReadAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(30));

        public override Task WriteAsync(string? value)
        {
            _texts.Writer.TryWrite(value ?? "");
            return Task.CompletedTask;
        }

        public override Task WriteAsync(ReadOnlyMemory<char> buffer, CancellationToken cancellationToken = default) =>
            WriteAsync(buffer.ToString());
    }
}
