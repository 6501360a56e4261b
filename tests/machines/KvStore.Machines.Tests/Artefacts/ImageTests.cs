using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Machines.Tests;

public sealed class ImageTests : IAsyncLifetime
{
    private readonly string _name = Podman.NewName();

    public async ValueTask InitializeAsync() => await Release.LoadImageAsync();

    public async ValueTask DisposeAsync() => await Podman.RemoveAsync(_name);

    [Fact]
    public async Task Image_ReadOnlyAndWithoutRoot_ServesItsPublishedPort()
    {
        var endpoint = $"127.0.0.1:{FreePorts.Take(1)[0]}";
        await Podman.CommandAsync([
            .. Podman.Run,
            "--detach",
            "--name",
            _name,
            "--read-only",
            "--read-only-tmpfs=false",
            "--cap-drop=all",
            "-p",
            endpoint + ":2379",
            Release.Image,
        ]);

        (await Host.RunAsync("sh", "-ec", ShellText.PutAndGet($"'{Checkout.Etcdctl}' --endpoints {endpoint}")))
            .Should()
            .Be(ShellText.PutAndGetOutput);
        (await Podman.CommandAsync("exec", _name, "cat", "/proc/1/status")).Should().Contain("Uid:\t10379\t");
        await Podman.CommandAsync("healthcheck", "run", _name);
    }

    [Fact]
    public async Task Image_HasTimeZones() =>
        (
            await Podman.CommandAsync([
                .. Podman.Run,
                "--name",
                _name,
                "--network=none",
                "--entrypoint=cat",
                Release.Image,
                "/usr/share/zoneinfo/Europe/Berlin",
            ])
        )
            .Should()
            .StartWith("TZif");

    [Fact]
    public async Task HealthCheck_WithoutAMember_Fails()
    {
        await Podman.CommandAsync([
            .. Podman.Run,
            "--detach",
            "--name",
            _name,
            "--network=none",
            "--entrypoint=sleep",
            Release.LatestImage,
            "infinity",
        ]);

        (await Podman.AttemptAsync("healthcheck", "run", _name)).ExitCode.Should().Be(1);
    }

    /// <summary>
    /// Runs the commands at the top of compose.yaml. Only the published ports are changed, to free ones on loopback.
    /// </summary>
    [Fact]
    public async Task Compose_StartsThreeMembersWithTls()
    {
        using var folder = new TestFolder();
        await Host.RunAsync("cp", "-r", Path.Combine(Checkout.Root, "deploy"), folder.Path);
        var file = folder.Combine("deploy/compose/compose.yaml");
        var text = await File.ReadAllTextAsync(file);
        await File.WriteAllTextAsync(
            file,
            Regex.Replace(text, @"(?<=ports: \["")\d+", _ => $"127.0.0.1:{FreePorts.Take(1)[0]}")
        );
        var preparation = text.Split('\n')
            .Where(line => line.StartsWith("#   ", StringComparison.Ordinal))
            .SkipLast(1)
            .Select(line => line[1..]);
        await Host.RunAsync(
            "bash",
            "-ec",
            $"cd '{folder.Path}'; sudo() {{ \"$@\"; }}\n{string.Join('\n', preparation)}"
        );
        var limits = string.Join(
            ' ',
            Podman.Run.Where(option => option.StartsWith("--ulimit", StringComparison.Ordinal))
        );
        string[] compose = ["--podman-args=--runtime=runc", "--podman-run-args=" + limits, "-p", _name, "-f", file];
        try
        {
            await Host.RunAsync("podman-compose", [.. compose, "up", "--detach", "--no-build"]);

            (await Podman.CommandAsync("exec", _name + "_member1_1", "sh", "-ec", ShellText.PutAndGet()))
                .Should()
                .Be(ShellText.PutAndGetOutput);
            (
                await Podman.CommandAsync(
                    "exec",
                    _name + "_member3_1",
                    "sh",
                    "-ec",
                    ShellText.Until("kvctl endpoint health --cluster") + "; kvctl get a"
                )
            )
                .Should()
                .Be("a\nb\n");
        }
        finally
        {
            await Host.AttemptAsync("podman-compose", [.. compose, "down", "--volumes"]);
            await Podman.AttemptAsync("network", "rm", "--force", _name + "_default");
        }
    }
}
