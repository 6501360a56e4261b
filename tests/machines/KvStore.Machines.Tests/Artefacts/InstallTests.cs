using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>The Debian package and the archive, installed by the blocks of docs/start/install.md.</summary>
public sealed class InstallTests
{
    private const string MainProcess = "systemctl show --property MainPID --value kvstore";

    public static TheoryData<string> Suites { get; } = [.. Release.Suites];

    public static MatrixTheoryData<string, string> Installations { get; } = new(Release.Suites, ["deb", "archive"]);

    [Theory]
    [MemberData(nameof(Installations))]
    public async Task Installed_ServesAsItsOwnUser_WithManualAndCompletion(string suite, string block)
    {
        await using var machine = await InstalledAsync(suite, block);
        var share = block == "deb" ? "/usr/share" : "/usr/local/share";

        (await machine.ShellAsync("kvctl get a")).Should().Be("a\nb\n");
        (await machine.ShellAsync($"stat -c %U /proc/$({MainProcess})")).Should().Be("kvstore\n");
        (await machine.ShellAsync($"zcat {share}/man/man1/kvstore.1.gz")).Should().Contain(@"\fB\-\-data\-dir");
        (await machine.ShellAsync($"zcat {share}/man/man1/kvctl.1.gz"))
            .Should()
            .Contain(@".SS make\-mirror")
            .And.Contain(@"\fB\-\-prev\-kv");
        (await machine.ShellAsync($". {share}/bash-completion/completions/kvctl; complete -p kvctl"))
            .Should()
            .Contain("-F ");
        (await machine.ShellAsync("kvstore --version; kvctl version"))
            .Should()
            .Contain($"KvStore Version: {Release.Version}\n")
            .And.Contain($"kvctl version: {Release.Version}\n");
        var asEtcd = share.Replace("/share", "/lib/kvstore/as-etcd", StringComparison.Ordinal);
        (await machine.ShellAsync(ShellText.EtcdVersions(asEtcd))).Should().Match(ShellText.EtcdVersionsPattern);
        (await machine.ShellAsync($"{asEtcd}/etcdctl get a")).Should().Be("a\nb\n");
        (await machine.ShellAsync("command -v etcd || echo none"))
            .Should()
            .Be("none\n", "an etcd that is installed stays in use");
    }

    [Fact]
    public async Task UpgradeAndRemoval_KeepDataAndSettings()
    {
        using var folder = new TestFolder();
        var next = await Host.RunAsync(
            "env",
            "DEB_COMPRESSION=none",
            $"{Checkout.Root}/deploy/package/make-deb.sh",
            $"{Checkout.Root}/.cache/publish",
            Release.Version + ".1",
            folder.Path
        );
        await using var machine = await InstalledAsync(Podman.DefaultSuite, "deb");
        await machine.CopyAsync(next.Trim(), "/root/next.deb");
        var process = await machine.ShellAsync("echo ETCD_LOG_LEVEL=warn >> /etc/kvstore/kvstore.env; " + MainProcess);
        const string Kept = "systemctl restart kvstore; kvctl get a; tail -1 /etc/kvstore/kvstore.env";

        (await machine.ShellAsync("apt-get install -y ./next.deb 2>&1")).Should().Contain("systemctl restart kvstore");
        (await machine.ShellAsync(MainProcess)).Should().Be(process, "an upgrade does not restart the member");
        (await machine.ShellAsync(Kept)).Should().Be("a\nb\nETCD_LOG_LEVEL=warn\n");

        await machine.ShellAsync("apt-get remove -y kvstore; [ ! -e /usr/lib/kvstore ]");
        (await machine.ShellAsync(MainProcess)).Should().Be("0\n");
        await machine.ShellAsync("apt-get install -y ./next.deb");
        (await machine.ShellAsync(Kept)).Should().Be("a\nb\nETCD_LOG_LEVEL=warn\n");
    }

    [Theory]
    [MemberData(nameof(Suites))]
    public async Task Purge_DeletesTheDataOnlyAfterYes(string suite)
    {
        await using var machine = await InstalledAsync(suite, "deb");
        const string Reinstalled = "dpkg -i /release/*.deb >&2; systemctl start kvstore; kvctl get a";

        await machine.ShellAsync("DEBIAN_FRONTEND=noninteractive apt-get purge -y kvstore; [ ! -e /etc/kvstore ]");
        (await machine.ShellAsync(Reinstalled)).Should().Be("a\nb\n");
        foreach (var (answer, left) in new[] { ("no", "a\nb\n"), ("yes", "") })
        {
            (await machine.ShellAsync($"echo {answer} | DEBIAN_FRONTEND=teletype script -qec 'dpkg --purge kvstore'"))
                .Should()
                .Contain("Delete the data of KvStore?");
            (await machine.ShellAsync(Reinstalled)).Should().Be(left);
        }
    }

    [Fact]
    public async Task Package_LeavesAnInstallationByHandAlone()
    {
        await using var machine = await InstalledAsync(Podman.DefaultSuite, "archive");
        var process = await machine.ShellAsync(MainProcess);

        (await machine.ShellAsync("apt-get install -y /release/*.deb 2>&1"))
            .Should()
            .Contain("/usr/local/bin/kvstore is used instead");
        await machine.ShellAsync("apt-get purge -y kvstore");

        (await machine.ShellAsync(MainProcess)).Should().Be(process);
        (await machine.ShellAsync("systemctl restart kvstore; kvctl get a")).Should().Be("a\nb\n");
    }

    private static async Task<Machine> InstalledAsync(string suite, string block)
    {
        var machine = await Machine.StartAsync(suite, Release.Mount);
        try
        {
            await machine.ShellAsync("cd /release\n" + ShellText.BlocksOf("docs/start/install.md")[block]);
            return machine;
        }
        catch
        {
            await machine.DisposeAsync();
            throw;
        }
    }
}
