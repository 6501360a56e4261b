using System.Runtime.InteropServices;
using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>
/// Tests the release's .NET packages on a machine with the SDK and an empty NuGet cache. The machine has no network, so
/// the host's package cache stands in for nuget.org.
/// </summary>
public sealed class DeveloperTests : IAsyncLifetime
{
    /// <summary>
    /// The SDK's environment. Globalization is invariant, because this machine has only the SDK's folder and no ICU.
    /// </summary>
    private static readonly string[] _variables =
    [
        "--env=PATH=/usr/bin:/usr/sbin:/root/sdk:/root/.dotnet/tools",
        "--env=DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1",
        "--env=DOTNET_NOLOGO=1",
        "--env=DOTNET_CLI_TELEMETRY_OPTOUT=1",
        "--env=NUGET_CERT_REVOCATION_MODE=offline",
    ];

    private Machine _machine = null!;

    public async ValueTask InitializeAsync()
    {
        var sdk = Path.GetFullPath(Path.Combine(RuntimeEnvironment.GetRuntimeDirectory(), "../../.."));
        var packages = (await Host.RunAsync("dotnet", "nuget", "locals", "global-packages", "--list"))
            .Split(": ")[^1]
            .Trim();
        _machine = await Machine.StartAsync(
            Podman.DefaultSuite,
            [Release.Mount, $"--volume={sdk}:/root/sdk:ro", $"--volume={packages}:/feed:ro", .. _variables]
        );
        await _machine.ShellAsync("ln -s /root/sdk /usr/share/dotnet");
        await _machine.ShellAsync("dotnet nuget update source nuget.org --source /feed");
    }

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    [Fact]
    public async Task InstalledTools_Serve()
    {
        await _machine.ShellAsync("cd /release\n" + ShellText.BlocksOf("docs/start/install.md")["tools"]);

        (await _machine.ShellAsync(Started("kvstore") + ShellText.PutAndGet())).Should().Be(ShellText.PutAndGetOutput);
        (await _machine.ShellAsync("ls; kvstore --version"))
            .Should()
            .Contain("default.etcd")
            .And.Contain($"KvStore Version: {Release.Version}\n");
    }

    [Fact]
    public async Task Dnx_RunsBothToolsWithoutInstalling() =>
        (
            await _machine.ShellAsync(
                Started("dnx kvstore --yes --source /release")
                    + ShellText.PutAndGet("dnx kvctl --yes --source /release --")
            )
        )
            .Should()
            .Be(ShellText.PutAndGetOutput);

    /// <summary>
    /// On macOS and Windows, KvStore's .NET tool runs the in-memory server kvstore-dev.dll. The test starts that server
    /// from the installed tool, after deleting all native libraries.
    /// </summary>
    [Fact]
    public async Task ToolsMemberForOtherSystems_Serves()
    {
        await _machine.ShellAsync(
            "cd /release\n"
                + ShellText.BlocksOf("docs/start/install.md")["tools"]
                + "find ~/.dotnet/tools -name '*.so' -delete"
        );

        (
            await _machine.ShellAsync(
                $"""
                cd "$(dirname "$(find .dotnet/tools -name KvStore.Tool.dll)")"
                dotnet exec --depsfile KvStore.Tool.deps.json --runtimeconfig KvStore.Tool.runtimeconfig.json kvstore-dev.dll >log 2>&1 &
                {ShellText.PutAndGet()}
                """
            )
        ).Should().Be(ShellText.PutAndGetOutput);
    }

    [Fact]
    public async Task Clone_ServesByTheCommandOfTheReadme_AndBuildsOnlyOnce()
    {
        // Without this link, the SDK is only in a home folder and on PATH.
        await _machine.ShellAsync("rm /usr/share/dotnet");
        using var folder = new TestFolder();
        await Host.RunAsync("git", "clone", "file://" + Checkout.Root, folder.Combine("clone"));
        await _machine.CopyAsync(folder.Combine("clone"), "/root/clone");
        var start = "cd clone\n" + Started(ShellText.BlocksOf("README.md")["run"].Trim());
        var packages = await _machine.ShellAsync("dpkg -l");

        (await _machine.ShellAsync(start + ShellText.PutAndGet(".cache/kvctl/kvctl") + "; kill $!; wait; cat log"))
            .Should()
            .StartWith(ShellText.PutAndGetOutput + "building kvstore and kvctl");
        (await _machine.ShellAsync(start + ".cache/kvctl/kvctl --command-timeout 1m get a; cat log"))
            .Should()
            .StartWith("a\nb\n")
            .And.NotContain("building kvstore");
        (await _machine.ShellAsync("clone/build.sh test wal")).Should().Contain(" passed, 0 failed");
        (await _machine.ShellAsync("dpkg -l")).Should().Be(packages);
    }

    private static string Started(string server) =>
        $$"""
            : >log; {{server}} >log 2>&1 &
            until grep -q 'ready to serve client requests' log; do kill -0 $! || { cat log; exit 1; }; sleep 1; done

            """;
}
