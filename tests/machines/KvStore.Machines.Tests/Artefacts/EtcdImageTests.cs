using System.Text.Json.Nodes;

namespace KvStore.Machines.Tests;

/// <summary>Tests the drop-in replacement for etcd's image, used as manifests and compose files use etcd's.</summary>
public sealed class EtcdImageTests : IAsyncLifetime
{
    private readonly string _name = Podman.NewName();

    public async ValueTask InitializeAsync() => await Release.LoadEtcdImageAsync();

    public async ValueTask DisposeAsync() => await Podman.RemoveAsync(_name);

    /// <summary>
    /// The image must have no entry point, which would precede a compose file's command, and no variable that would mix
    /// with that command's flags.
    /// </summary>
    [Fact]
    public async Task Settings_AreThoseOfEtcdsImage()
    {
        var settings = JsonNode.Parse(await Podman.CommandAsync("image", "inspect", Release.EtcdImage))![0]![
            "Config"
        ]!.AsObject();

        settings.Select(setting => setting.Key).Should().NotContain(["Entrypoint", "Volumes"]);
        $"{settings["User"]} {settings["WorkingDir"]} {settings["Cmd"]!.AsArray().Single()}"
            .Should()
            .Be("0 /var/lib/etcd/ /usr/local/bin/etcd");
        settings["Env"]!.AsArray().Should().ContainSingle().Which!.ToString().Should().StartWith("PATH=");
    }

    [Fact]
    public async Task WithoutACommand_ServesAsRoot_AndItsToolsSaveAndRestore()
    {
        await Podman.CommandAsync([.. Podman.Run, "--detach", "--name", _name, "--network=none", Release.EtcdImage]);

        (await ShellAsync(ShellText.PutAndGet("etcdctl"))).Should().Be(ShellText.PutAndGetOutput);
        (await ShellAsync("cat /proc/1/status")).Should().Contain("Uid:\t0\t");
        (await ShellAsync("ls /var/lib/etcd")).Should().Be("default.etcd\n");
        await ShellAsync(
            "etcdctl --dial-timeout=1m snapshot save /tmp/a.db; cd /var/etcd; etcdutl snapshot restore /tmp/a.db; etcdutl defrag --data-dir default.etcd"
        );
        (await ShellAsync("etcdutl snapshot status /tmp/a.db -w json")).Should().Contain("\"revision\":2,");
    }

    /// <summary>
    /// Runs the image like a pod with fsGroup: as a numeric user without a name, on a volume of root, with the command
    /// and variables of a manifest.
    /// </summary>
    [Fact]
    public async Task AsAnyUser_OnAVolumeOfRoot_Serves()
    {
        await Podman.CommandAsync([
            .. Podman.Run,
            "--detach",
            "--name",
            _name,
            "--network=none",
            "--read-only",
            "--cap-drop=all",
            "--user=1001:1001",
            "--tmpfs=/data:mode=1777",
            "--env=ETCD_DATA_DIR=/data",
            Release.EtcdImage,
            "etcd",
            "--name=m1",
            "--peer-auto-tls",
        ]);

        (await ShellAsync(ShellText.PutAndGet("etcdctl"))).Should().Be(ShellText.PutAndGetOutput);
        (await ShellAsync("ls -ldn /data/member")).Should().StartWith("drwx------").And.Contain(" 1001 1001 ");
    }

    [Fact]
    public async Task Versions_AreEtcds_AtEtcdsPaths()
    {
        var output = await Podman.CommandAsync([
            .. Podman.Run,
            "--name",
            _name,
            "--network=none",
            "--user=nonroot",
            Release.EtcdImage,
            "sh",
            "-ec",
            ShellText.EtcdVersions("/usr/local/bin"),
        ]);

        output.Should().Match(ShellText.EtcdVersionsPattern);
    }

    private Task<string> ShellAsync(string script) => Podman.CommandAsync("exec", _name, "sh", "-ec", script);
}
