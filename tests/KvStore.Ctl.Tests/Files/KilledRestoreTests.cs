using KvStore.Testing;

namespace KvStore.Ctl.Tests;

[Trait("Tier", "e2e")]
public sealed class KilledRestoreTests(SavedMember member) : IClassFixture<SavedMember>, IDisposable
{
    private const string Restore = "snapshot restore {snapshot} --data-dir {out}/data";
    private const string OwnLog = " --wal-dir {out}/log";

    private readonly SetupMachine _machine = new();

    private string Disk => Directory.CreateDirectory(_machine.PathOf("disk")).FullName;

    public void Dispose() => _machine.Dispose();

    /// <summary>Each run begins with the leftovers of a kill, so it is also killed while it removes them.</summary>
    [Theory]
    [InlineData(Restore, "data/member/wal")]
    [InlineData("archive restore {archive} --data-dir {out}/data" + OwnLog, "log")]
    public async Task Restore_KilledAtAnyStep_WorksAgain(string command, string log)
    {
        var words = member.Words(command, Disk);
        await KillInTheStoreAsync(command);
        string[] calls = ["?mkdir,?mkdirat", "?rename,?renameat", "?rmdir", "?unlink,?unlinkat"];

        var kills = await _machine.KillAtEachCallAsync(calls, words, ["disk"], async () =>
        {
            var isComplete = Directory.Exists($"{Disk}/{log}") && Directory.GetFiles($"{Disk}/{log}").Length > 0;
            if (!isComplete)
            {
                await _machine.RunAsync(words);
                (await _machine.ShellAsync("find disk -name '*.part' -o -name 'unfinished*'")).Should().BeEmpty();
            }

            await _machine.RunAsync("hashkv", "--data-dir", Disk + "/data", "--wal-dir", $"{Disk}/{log}");
        });

        kills.Should().BeGreaterThan(20);
    }

    [Theory]
    [InlineData(Restore)]
    [InlineData(Restore + " --replace")]
    public async Task Start_AfterAKilledRestore_SaysSo_AndServesAfterTheNextRestore(string command)
    {
        await KillInTheStoreAsync(command);
        using var server = ServerProcess.OneMember(Checkout.Server, Disk + "/data");
        var refused = await ChildProcess.RunAsync(Checkout.Server, server.Arguments, limit: Timeouts.Shorter);
        refused.Errors.Should().Contain("a restore was interrupted");
        (await _machine.RefusedAsync("defrag", "--data-dir", Disk + "/data")).Should().Contain("was interrupted");

        await _machine.RunAsync(member.Words(command, Disk));

        server.Start();
        await server.UntilReadyAsync();
        (await _machine.RunAsync([.. CtlWords.At(server.Endpoint), "get", "k"])).Should().Be("k\nv\n");
    }

    [Fact]
    public async Task Replace_AfterAKilledRestore_LeavesNothingOfIt()
    {
        await KillInTheStoreAsync(Restore + OwnLog);

        await _machine.RunAsync(member.Words(Restore + OwnLog + " --replace --dry-run", Disk));
        await _machine.RunAsync(member.Words(Restore + OwnLog + " --replace", Disk));

        (await _machine.ShellAsync("cd disk; echo * data/*")).Should().Be("data log data/member\n");
    }

    [Theory]
    [InlineData("touch data/member/notes")]
    [InlineData("mkdir data/member/snap/db-0; touch data/member/snap/db-0/CURRENT")]
    [InlineData("mkdir -p log; cp log.part/*.wal log")]
    [InlineData("rm log.part/unfinished-*")]
    [InlineData("mv data/unfinished-* data/unfinished-restore-0123456789abcdef")]
    public async Task Leftovers_ThatMayHaveOtherData_AreNotDeleted(string change)
    {
        await KillInTheStoreAsync(Restore + OwnLog);
        await _machine.ShellAsync("cd disk; " + change);

        var errors = await _machine.RefusedAsync(member.Words(Restore + OwnLog, Disk));

        errors.Should().Contain("was interrupted, but");
    }

    [Fact]
    public async Task Leftovers_OfARunningRestore_AreNotDeleted()
    {
        await KillInTheStoreAsync(Restore);
        using var running = Platform.Linux.DirectoryLock.Take(Disk + "/data");

        (await _machine.RefusedAsync(member.Words(Restore, Disk))).Should().Contain("another command is changing");
    }

    /// <summary>Kills a restore at its fifth rename, when RocksDB creates the store.</summary>
    private async Task KillInTheStoreAsync(string command)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/strace"), "strace is not installed");
        const string Renames = "?rename,?renameat";
        string[] tracing = ["-fqq", "-o/dev/null", $"-etrace={Renames}", $"-einject={Renames}:signal=KILL:when=5"];
        var result = await ChildProcess.RunAsync(
            "/usr/bin/strace",
            [.. tracing, Checkout.Ctl, .. member.Words(command, Disk)]
        );
        result.ExitCode.Should().Be(128 + ChildProcess.SignalKill, result.Errors);
        (await _machine.ShellAsync("find disk -name db-1")).Should().NotBeEmpty();
    }
}
