using System.Net;
using System.Net.NetworkInformation;
using System.Text;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// Tests how a real member obtains an AWS role. A bug could send a request to Amazon, so the test runs in a network
/// that has only loopback.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class RoleServerTests
{
    [Fact]
    public async Task Member_SignsWithTheRoleOfItsWebIdentity_OrOfItsProfile_AndAsksNobodyElse()
    {
        var hasOnlyLoopback = Array.TrueForAll(NetworkInterface.GetAllNetworkInterfaces(), static link =>
            link.Name == "lo"
        );
        await (hasOnlyLoopback ? CheckAsync() : RunAgainWithoutNetworkAsync());
    }

    private static async Task RunAgainWithoutNetworkAsync()
    {
        const string Inside = "ip link set lo up && [ $(ip -o link | wc -l) = 1 ]";
        var probe = await ChildProcess.RunAsync("sh", ["-c", $"unshare -rn sh -c '{Inside}'"]);
        Assert.SkipUnless(probe.ExitCode == 0, $"cannot make a network namespace with only loopback: {probe.Errors}");
        var program = Path.Combine(AppContext.BaseDirectory, typeof(RoleServerTests).Assembly.GetName().Name!);

        var result = await ChildProcess.RunAsync(
            "unshare",
            ["-rn", "sh", "-c", $"{Inside} && exec \"$@\"", "-", program, "-class", typeof(RoleServerTests).FullName!],
            limit: TimeSpan.FromMinutes(3)
        );

        result.ExitCode.Should().Be(0, result.ToString());
        result.Output.Should().Contain("Total: 1,").And.Contain("Skipped: 0");
    }

    private static async Task CheckAsync()
    {
        using var folder = new TestFolder();
        await File.WriteAllTextAsync(folder.Combine("token"), "the-token");
        await File.WriteAllTextAsync(
            folder.Combine("config"),
            """
            [default]
            role_arn = archive
            source_profile = user
            [profile user]
            aws_access_key_id = key-of-user
            aws_secret_access_key = user-secret
            """
        );

        (
            await RequestsAsync(
                new() { ["AWS_WEB_IDENTITY_TOKEN_FILE"] = folder.Combine("token"), ["AWS_ROLE_ARN"] = "pod" }
            )
        )
            .Should()
            .Equal((null, "pod", "the-token"), ("key-of-pod", null, null));
        (await RequestsAsync(new() { ["AWS_CONFIG_FILE"] = folder.Combine("config") }))
            .Should()
            .Equal(("key-of-user", "archive", null), ("key-of-archive", null, null));

        await File.WriteAllTextAsync(folder.Combine("config"), "[default]\n" + AssumedRoleTests.Sso);
        (await RequestsAsync(new() { ["AWS_CONFIG_FILE"] = folder.Combine("config") }, "SSO or MFA are not supported"))
            .Should()
            .BeEmpty();
        Dictionary<string, string> withoutSts = new()
        {
            ["AWS_WEB_IDENTITY_TOKEN_FILE"] = folder.Combine("token"),
            ["AWS_ROLE_ARN"] = "pod",
            ["AWS_ENDPOINT_URL"] = "",
        };
        (await RequestsAsync(withoutSts, "set AWS_ENDPOINT_URL_STS")).Should().BeEmpty();
    }

    /// <summary>
    /// Starts a member, and returns its requests to STS, the bucket and the container credentials endpoint. Duplicates
    /// are removed, because the member retries on a slow machine.
    /// </summary>
    private static async Task<List<(string?, string?, string?)>> RequestsAsync(
        Dictionary<string, string> variables,
        string problem = "status 403"
    )
    {
        var aws = new FakeAws();
        var address = $"http://127.0.0.1:{FreePorts.Take(1)[0]}/";
        using var listener = new HttpListener { Prefixes = { address } };
        listener.Start();
        variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = address;
        variables["AWS_ACCESS_KEY_ID"] = "";
        variables["AWS_SECRET_ACCESS_KEY"] = "";
        variables.TryAdd("AWS_ENDPOINT_URL", address);
        foreach (var (name, value) in Minio.Variables)
            variables.TryAdd(name, value);
        await using var owner = new ArchivingMember();
        _ = ServeAsync(listener, aws);
        var (server, client) = await owner.StartAsync(
            owner
                .NewMember("data", "--archive-url", $"s3://bucket/prefix?endpoint={address}", "--log-level", "debug")
                .In(variables)
        );

        await Until.TrueAsync(problem, async () =>
            (await client.Maintenance.StatusAsync()).Archive.Problem.Contains(problem, StringComparison.Ordinal)
        );
        server.Process.Errors.Should().NotContainAny("the-token", "key-of-", "role-secret", "role-session");
        return [.. aws.Requests.Select(static request => (request.Signer, request.Role, request.Proof)).Distinct()];
    }

    private static async Task ServeAsync(HttpListener listener, FakeAws aws)
    {
        while (listener.IsListening)
        {
            try
            {
                var call = await listener.GetContextAsync();
                using var body = new StreamReader(call.Request.InputStream);
                var (status, answer) = aws.Answer(
                    call.Request.Url!,
                    call.Request.Headers["Authorization"] ?? "",
                    await body.ReadToEndAsync()
                );
                call.Response.StatusCode = (int)status;
                call.Response.Close(Encoding.UTF8.GetBytes(answer), willBlock: true);
            }
            catch (Exception gone) when (gone is HttpListenerException or IOException or ObjectDisposedException)
            {
                // The member has given up on its request, or the test has ended.
            }
        }
    }
}
