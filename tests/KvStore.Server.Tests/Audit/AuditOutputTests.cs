using System.Text;
using System.Text.Json.Nodes;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Tests `--audit-log` with standard output and with pipes.</summary>
[Trait("Tier", "e2e")]
public sealed class AuditOutputTests
{
    [Fact]
    public async Task Member_WritesItsTrail_AndNothingElse_ToStandardOutput()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"), "--audit-log", "stdout");
        member.Start();
        await member.UntilReadyAsync();
        using var http = new HttpClient();
        using var put = new StringContent("""{"key":"aw=="}""");
        (await http.PostAsync(new Uri($"http://{member.Endpoint}/v3/kv/put"), put)).EnsureSuccessStatusCode();
        await member.TerminateAsync();

        var lines = member.Process.Output.TrimEnd('\n').Split('\n').Select(line => JsonNode.Parse(line)!);
        lines.Select(line => (string?)(line["event"] ?? line["key"])).Should().Equal("start", "k", "stop");
    }

    // In the second row, the trail and the member's log share one position in a regular file.
    [Theory]
    [InlineData("mkfifo trail; cat trail > out & exec \"$@\" --audit-log trail")]
    [InlineData("exec \"$@\" --audit-log /dev/fd/1 > out 2>&1")]
    public async Task Member_WritesItsWholeTrail_ToAPipeOrADescriptor(string script)
    {
        using var folder = new TestFolder();
        using var member = ServerProcess
            .OneMember("bash", folder.Combine("data"))
            .Behind("-c", $"cd \"$0\"; {script}", folder.Path, Checkout.Server);
        member.Start();
        await Until.TrueAsync(member.IsHealthyAsync, details: () => member.Process.Errors);

        await member.TerminateAsync();

        var lines = await File.ReadAllLinesAsync(folder.Combine("out"));
        var events = lines.Select(static line => (string?)JsonNode.Parse(line)!["event"]).OfType<string>();
        events.Should().Equal("start", "stop");
    }

    [Theory]
    [InlineData("stdout")]
    [InlineData("-")]
    [InlineData("/dev/stdout")]
    public async Task LogOnTheSameOutput_IsRefused(string name)
    {
        var result = await ChildProcess.RunAsync(
            Checkout.Server,
            [$"--audit-log={name}", "--log-outputs=stdout", "--data-dir=/dev/null/never"]
        );
        result.ExitCode.Should().NotBe(0);
        result.Errors.Should().Contain("--log-outputs names standard output too");
    }

    [Fact]
    public async Task LogOnTheSamePipe_IsRefused()
    {
        string[] flags = ["--audit-log=/dev/stderr", "--data-dir=/dev/null/never"];

        var result = await ChildProcess.RunAsync(Checkout.Server, flags);

        result.Errors.Should().Contain("goes to the same pipe");
    }

    [Fact]
    public async Task RegularFile_BehindAnotherDescriptor_KeepsItsLines()
    {
        using var folder = new TestFolder();
        var trail = folder.Combine("trail");
        await File.WriteAllTextAsync(trail, "earlier\n");
        using var member = ServerProcess
            .OneMember("bash", folder.Combine("data"), "--audit-log=/dev/fd/3")
            .Behind("-c", "exec \"$@\" 3<> \"$0\"", trail, Checkout.Server);
        member.Start();
        await member.UntilReadyAsync();

        await member.TerminateAsync();

        (await File.ReadAllTextAsync(trail)).Should().Match("earlier\n*\"start\"*\"stop\"*");
    }

    [Fact]
    public void Output_ThatFailsAtAnyByte_GetsEachLineOnce()
    {
        for (var failsAt = 0; failsAt < "one\ntwo\n".Length; failsAt++)
        {
            var written = new List<byte>();
            var room = failsAt;
            var output = new AuditOutput(WriteOneByte, NullLogger.Instance);
            Invoking(() => output.Append("one\ntwo\n"u8)).Should().Throw<IOException>();
            room = int.MaxValue;
            output.Append("one\ntwo\nthree\n"u8);
            output.Append("four\n"u8);
            Encoding.UTF8.GetString([.. written]).Should().Be("one\ntwo\nthree\nfour\n");

            int WriteOneByte(ReadOnlySpan<byte> bytes)
            {
                written.Add(written.Count < room ? bytes[0] : throw new IOException("No space left on device"));
                return 1;
            }
        }
    }
}
