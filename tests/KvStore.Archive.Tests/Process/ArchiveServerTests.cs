using System.Net;
using System.Net.Sockets;
using System.Text;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

[Trait("Tier", "e2e")]
public sealed class ArchiveServerTests
{
    [Fact]
    public async Task StopAndForcedRestart_LoseNothing_AndTheNewHistoryNamesTheOld()
    {
        await using var member = new ArchivingMember
        {
            Flags = ["--archive-retention", "8760h", "--memory-bytes", "134217728"],
        };
        await member.InitializeAsync();
        member
            .Server.Process.Errors.Should()
            .Contain("\"retention\":\"8760h", "it is longer than a timer can wait")
            .And.Contain("\"queue-bytes\":4194304");
        var old = await Until.ArchivedAsync(member.Client);
        await member.SucceedAsync("put", "key", "first");
        await Until.ArchivedAsync(member.Client);
        await member.SucceedAsync("put", "key", "last");
        // Adds a learner that never starts, so that --force-new-cluster has a member to remove.
        await member.SucceedAsync(
            "member",
            "add",
            "other",
            "--learner",
            "--peer-urls",
            $"http://127.0.0.1:{FreePorts.Take(1)[0]}"
        );
        await member.Server.TerminateAsync();
        (await member.SucceedAsync("archive", "get", member.Url, "key")).Should().Be("key\nlast\n");

        var (_, client) = await member.StartAsync(member.Server.With("--force-new-cluster"));

        (await Until.ArchivedAsync(client)).History.Should().NotBe(old.History);
        (await member.SucceedAsync("archive", "list", member.Url))
            .Should()
            .Contain($"continues history {old.History} from revision 3");
    }

    [Fact]
    public async Task LoneMemberForcedFromAnOlderCopy_IsANewHistory_AndTheOldOneKeepsItsChanges()
    {
        await using var member = new ArchivingMember();
        await member.InitializeAsync();
        await member.SucceedAsync("put", "key", "copied");
        var old = await Until.ArchivedAsync(member.Client);
        await member.Server.TerminateAsync();
        var data = member.Folder.Combine("data");
        var copy = member.Folder.Combine("copy");
        (await ChildProcess.RunAsync("cp", ["-a", data, copy])).ExitCode.Should().Be(0);
        var (server, client) = await member.StartAsync(member.Server.With());
        await client.Kv.PutAsync("key", "lost");
        await Until.ArchivedAsync(client);
        await server.TerminateAsync();
        Directory.Delete(data, recursive: true);
        Directory.Move(copy, data);

        (server, client) = await member.StartAsync(member.Server.With("--force-new-cluster"));
        await client.Kv.PutAsync("key", "forced");

        var forced = await Until.ArchivedAsync(client);
        (await member.SucceedAsync("archive", "get", member.Url, "key", "--history", old.History))
            .Should()
            .Be("key\nlost\n");
        (await member.SucceedAsync("archive", "get", member.Url, "key", "--history", forced.History))
            .Should()
            .Be("key\nforced\n");
        await server.TerminateAsync();
        server.Process.Errors.Should().Contain($"from {old.History} to {forced.History}");
    }

    [Fact]
    public async Task Interval_SpacesTheUploads_AndAStartWithoutTheArchiveRemovesTheQueue()
    {
        await using var member = new ArchivingMember { Flags = ["--archive-interval", "20s"] };
        await member.InitializeAsync();
        int Uploads() =>
            Directory
                .GetFiles(member.Folder.Combine("archive"), "*", SearchOption.AllDirectories)
                .Count(static path => path.Contains("/changes/", StringComparison.Ordinal));
        var before = Uploads();
        await member.Client.Kv.PutAsync("key", "value");
        await Until.TrueAsync("a lag", async () =>
            (await member.Client.Maintenance.StatusAsync()).Archive.LagMs > 1500
        );
        Uploads().Should().Be(before);
        await member.Server.TerminateAsync();
        Uploads().Should().Be(before + 1);

        Directory.Exists(member.Folder.Combine("data/member/archive-queue")).Should().BeTrue();
        await member.StartAsync(member.Server.With("--archive-url=", "--archive-interval=450ms"));
        Directory.Exists(member.Folder.Combine("data/member/archive-queue")).Should().BeFalse();
    }

    [Fact]
    public async Task ArchiveInTheDataDirectory_AndAReplacedKey_AreWarnedOf()
    {
        await using var owner = new ArchivingMember();
        var url = "file://" + owner.Folder.Combine("data/archive");
        var key = owner.Folder.Combine("key");
        await File.WriteAllTextAsync(key, new string('1', 64));
        var (server, client) = await owner.StartAsync(
            owner.NewMember("data", "--archive-url", url, "--archive-key-file", key)
        );
        await Until.ArchivedAsync(client);

        await File.WriteAllTextAsync(key, new string('2', 64));

        await Until.TrueAsync("the new key", () =>
            Task.FromResult(server.Process.Errors.Contains("with a new key", StringComparison.Ordinal))
        );
        server.Process.Errors.Should().Contain("has lost the key in use").And.Contain("is inside the data directory");
    }

    /// <summary>
    /// The fake S3 server first returns an error that quotes the request and the secret, and then stops answering.
    /// </summary>
    [Fact]
    public async Task StoreThatFailsAndHangs_DelaysNoWriteAndNoStop_AndCredentialsStayOutOfTheLog()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        await using var owner = new ArchivingMember();
        var variables = Minio.Variables;
        variables["AWS_SESSION_TOKEN"] = "test-session-token";
        variables["AWS_ENDPOINT_URL"] = $"http://{listener.LocalEndpoint}";
        var (server, client) = await owner.StartAsync(
            owner.NewMember("data", "--archive-url", "s3://bucket/prefix", "--log-level", "debug").In(variables)
        );
        using (var connection = await listener.AcceptTcpClientAsync())
        {
            var request = new StringBuilder();
            using var reader = new StreamReader(connection.GetStream(), leaveOpen: true);
            while (await reader.ReadLineAsync() is { Length: > 0 } line)
                request.Append(line).Append(' ');
            request.ToString().Should().StartWith("GET /bucket").And.Contain(Minio.User);
            var error =
                $"<Error><Code>AccessDenied</Code><Message>refused {WebUtility.HtmlEncode(request.ToString())} {Minio.Password}</Message></Error>";
            await connection
                .GetStream()
                .WriteAsync(
                    Encoding.ASCII.GetBytes(
                        $"HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Length: {error.Length}\r\n\r\n{error}"
                    )
                );
        }

        using var unanswered = await listener.AcceptTcpClientAsync();
        await client.Kv.PutAsync("key", "value");
        var status = (await client.Maintenance.StatusAsync()).Archive;
        await server.TerminateAsync();

        status.Problem.Should().Contain("status 403, AccessDenied: refused GET /bucket");
        status.LagMs.Should().BePositive();
        server.Process.ExitCode.Should().Be(0);
        server
            .Process.Errors.Should()
            .Contain("cannot write the archive")
            .And.Contain("stopped before the archive was known to have");
        (server.Process.Errors + status.Problem)
            .Should()
            .NotContainAny(Minio.User, Minio.Password, "test-session-token");
    }

    [Theory]
    [InlineData(
        "invalid --archive-url: credentials do not belong into the URL",
        "--archive-url",
        "s3://key:hush@bucket"
    )]
    [InlineData(
        "invalid --archive-url: the URL has a directory bucket",
        "--archive-url",
        "s3://fast--euw1-az1--x-s3/p?endpoint=http://127.0.0.1:1"
    )]
    [InlineData("--archive-key-file has no effect without --archive-url", "--archive-key-file", "/dev/null")]
    [InlineData("--archive-retention has no effect without --archive-url", "--archive-retention", "1h")]
    [InlineData("it has no key", "--archive-url", "file:///nonexistent", "--archive-key-file", "/dev/null")]
    [InlineData("expected a positive time", "--archive-url", "file:///nonexistent", "--archive-retention", "-1h")]
    [InlineData("expected a positive time", "--archive-url", "file:///nonexistent", "--archive-retention", "7")]
    [InlineData("--archive-interval has no effect without --archive-url", "--archive-interval", "2s")]
    [InlineData(
        "expected a time from 100ms to 20s",
        "--archive-url",
        "file:///nonexistent",
        "--archive-interval",
        "1m"
    )]
    [InlineData(
        "expected a size of at least 16MiB",
        "--archive-url",
        "file:///nonexistent",
        "--archive-queue-bytes",
        "100"
    )]
    public async Task InvalidFlags_AreRefused(string message, params string[] flags)
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"), flags);

        var result = await ChildProcess.RunAsync(Checkout.Server, member.Arguments);

        result.ExitCode.Should().NotBe(0);
        (result.Output + result.Errors).Should().Contain(message).And.NotContain("hush");
    }
}
