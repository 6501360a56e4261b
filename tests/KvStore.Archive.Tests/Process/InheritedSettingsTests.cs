using System.Net;
using System.Net.Sockets;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// Runs tests of this project with environment variables and a ~/.aws that point to another host, as a developer's
/// might. A local listener stands in for that host.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class InheritedSettingsTests
{
    private static readonly string[] _variables =
    [
        "AWS_ENDPOINT_URL_S3",
        "AWS_EC2_METADATA_SERVICE_ENDPOINT",
        "http_proxy",
        "HTTPS_PROXY",
        "ALL_PROXY",
        "OTEL_EXPORTER_OTLP_ENDPOINT",
    ];

    /// <summary>
    /// Each row names a test to run. The first test starts a member that takes its S3 endpoint from an environment
    /// variable. The second test calls the AWS SDK directly.
    /// </summary>
    [Theory]
    [InlineData("*.ArchiveServerTests.StoreThatFailsAndHangs_*")]
    [InlineData("*.ArchiveStoreTests.RacingUploads_*")]
    public async Task Tests_CallNoHostThatTheDeveloperHasSet(string tests)
    {
        using var home = new TestFolder();
        using var otherHost = new TcpListener(IPAddress.Loopback, 0);
        otherHost.Start();
        var address = $"http://{otherHost.LocalEndpoint}";
        Directory.CreateDirectory(home.Combine(".aws"));
        // use_fips_endpoint makes any test fail that merely loads this config file, because the AWS SDK refuses FIPS
        // together with a custom endpoint.
        await File.WriteAllTextAsync(
            home.Combine(".aws/config"),
            $"""
            [default]
            defaults_mode = auto
            ec2_metadata_service_endpoint = {address}
            use_fips_endpoint = true
            """
        );
        var variables = _variables.ToDictionary(static name => name, _ => address);
        variables["HOME"] = home.Path;
        variables["AWS_EC2_METADATA_DISABLED"] = "false";
        variables["AWS_CONFIG_FILE"] = home.Combine(".aws/config");

        var program = Path.Combine(AppContext.BaseDirectory, typeof(InheritedSettingsTests).Assembly.GetName().Name!);
        using var run = ChildProcess.Start(program, ["-method", tests], variables);
        var call = otherHost.AcceptSocketAsync();
        await Task.WhenAny(call, run.WaitForExitAsync(TimeSpan.FromMinutes(3)));

        call.IsCompleted.Should().BeFalse("no test may call the other host");
        run.ExitCode.Should().Be(0, run.Output);
        run.Output.Should().MatchRegex("Total: [1-9]");
    }
}
