using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Runs the programs from a shell, with pipes, descriptors, links and relative paths for files.</summary>
[Trait("Tier", "e2e")]
public sealed class GivenPathTests : IDisposable
{
    private readonly LocalMachine _machine = new();

    public void Dispose() => _machine.Dispose();

    [Theory]
    [InlineData("snapshot save", "kvctl snapshot status got --verify && kvctl get key --snapshot got")]
    [InlineData("export --output", "cat got")]
    public async Task Output_ToAPipeOrADescriptor_IsWrittenInPlace(string command, string reader)
    {
        await _machine.StartAsync();
        await _machine.ShellAsync("kvctl put key precious; mkfifo pipe; ln -s /dev/fd/1 stdout");
        string[] writers =
        [
            $"timeout 60 cat pipe > got 2>&1 & kvctl {command} pipe; test -p pipe; wait $!",
            $"kvctl {command} stdout | cat > got; test -L stdout",
            $"kvctl {command} /dev/fd/3 3> got",
        ];

        foreach (var writer in writers)
            (await _machine.ShellAsync($"rm -f got; {writer}; {reader}")).Should().Contain("precious", writer);
        var full = await _machine.AttemptAsync($"kvctl {command} /dev/fd/3 3> /dev/full");
        full.ExitCode.Should().NotBe(0);
        full.Errors.Should().Contain("No space left");
    }

    [Theory]
    [InlineData("snapshot save /dev/fd/3 3> got")]
    [InlineData("snapshot save got")]
    [InlineData("export --output got")]
    public async Task Output_ThatDoesNotReachTheDisk_FailsTheCommand(string command)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/strace"), "strace is not installed");
        await _machine.StartAsync();
        const string FailFirstSync = "strace -f -o trace --trace=fsync --inject=fsync:error=EIO:when=1";

        var result = await _machine.AttemptAsync($"{FailFirstSync} kvctl {command}");

        result.ExitCode.Should().NotBe(0);
        result.Errors.Should().Contain("Input/output error");
    }

    [Theory]
    [InlineData("snapshot save", "get key --snapshot")]
    [InlineData("export --output", "import --dry-run")]
    public async Task ParentOfALinkedFolder_IsThatOfItsTarget(string writer, string reader)
    {
        await _machine.StartAsync();
        await _machine.ShellAsync("kvctl put key value; mkdir -p real/inner; ln -s real/inner link; echo kept > got");

        await _machine.ShellAsync($"kvctl {writer} link/../got; test -s real/got; kvctl {reader} link/../got");

        (await _machine.ShellAsync("cat got")).Trim().Should().Be("kept");
    }

    [Fact]
    public async Task Export_ToAMistypedDevice_IsRefused() =>
        (await _machine.AttemptAsync("kvctl export --output /dev/stdot")).Errors.Should().Contain("is no device");

    [Fact]
    public async Task Report_ToADescriptor_KeepsWhatItsFileHas()
    {
        await _machine.StartAsync();
        await _machine.ShellAsync("echo before > got; kvctl bench put --total 5 --report /dev/fd/3 3>> got");
        (await _machine.ShellAsync("cat got")).Should().Match("before\n*<polyline*");
    }

    [Fact]
    public async Task Settings_BehindALink_AreChangedThere()
    {
        await _machine.StartAsync();
        await _machine.ShellAsync("mv kvstore.env real.env; ln -s real.env kvstore.env");
        await _machine.ShellAsync("kvctl member configure --config-dir . ETCD_LOG_LEVEL=warn");
        (await _machine.ShellAsync("test -L kvstore.env; cat real.env")).Should().Contain("ETCD_LOG_LEVEL=warn");
    }

    [Theory]
    [InlineData("kvstore check --env-file kvstore.env")]
    [InlineData(
        "kvctl snapshot restore missing.db --env-file kvstore.env --initial-cluster default=http://localhost:2380"
    )]
    [InlineData("kvctl member recover --dry-run --config-dir .")]
    public async Task DataDirectory_ThatIsRelativeInTheSettings_IsShownWithBothMeanings(string command)
    {
        var result = await _machine.AttemptAsync($"echo ETCD_DATA_DIR=not-there > kvstore.env; {command} 2>&1");
        result.Output.Should().Match("*relative path*/var/lib/kvstore/not-there, but*/not-there; write the full path*");
    }

    [Fact]
    public async Task Socket_WithARelativePath_WorksInADeepFolder()
    {
        var folder = Directory.CreateDirectory(_machine.PathOf(new string('d', 120))).FullName;
        string[] flags =
        [
            "--listen-peer-urls=unix://peer:0",
            "--listen-client-urls=unix://client:0",
            "--advertise-client-urls=unix://client:0",
        ];
        using var member = ChildProcess.Start(Checkout.Server, flags, folder: folder);
        var kvctl = Kvctl.At("unix://client:0") with { Folder = folder };

        (await kvctl.SucceedAsync("put", "key", "value")).Should().Be("OK\n");
    }
}
