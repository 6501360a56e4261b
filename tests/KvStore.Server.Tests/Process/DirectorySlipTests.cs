using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>The directories of a cluster's only member are moved, deleted, or lose what was not synced.</summary>
[Trait("Tier", "e2e")]
public sealed class DirectorySlipTests : IDisposable
{
    private readonly TestFolder _folder = new();
    private readonly ServerProcess _member;

    public DirectorySlipTests() =>
        _member = ServerProcess.OneMember(Checkout.Server, _folder.Path, "--data-dir", _folder.Combine("data"));

    private Kvctl Ctl => Kvctl.At(_member.Endpoint) with { Folder = _folder.Path };

    private Kvctl Offline => Kvctl.Plain with { Folder = _folder.Path };

    public void Dispose()
    {
        _member.Dispose();
        _folder.Dispose();
    }

    [Theory]
    [InlineData("mv data aside; mv restored data")]
    [InlineData("mkdir aside; mv data/member aside; mv restored/member data")]
    [InlineData("mkdir -p aside/member; cd data/member; mv wal snap ../../aside/member; mv ../../restored/member/* .")]
    public async Task RestoreBeforeTheStop_LeavesBothDirectoriesSound(string exchange)
    {
        await StartBesideARestoredDirectoryAsync();
        await ShellAsync(exchange);

        await Ctl.SucceedAsync("put", "key", "later");
        await Ctl.SucceedAsync("snapshot", "save", "second.db");
        await Ctl.SucceedAsync("defrag");
        await _member.TerminateAsync();

        await ShouldStartWithAsync("saved");
        await ShellAsync("rm -r data; mv aside data");
        await ShouldStartWithAsync("later");
    }

    [Fact]
    public async Task RestoreOverADeletedDirectory_IsNotChangedByTheOldProcess()
    {
        await StartBesideARestoredDirectoryAsync();
        await Ctl.SucceedAsync("put", "key", "later");

        await ShellAsync("rm -r data; cp -a restored data");
        await _member.TerminateAsync();

        await ShellAsync("diff -r restored data >&2");
        await ShouldStartWithAsync("saved");
    }

    [Fact]
    public async Task SnapshotOfADeletedDirectory_AdvisesAnExport_WhichSavesTheKeys()
    {
        // A flush would end the member. So let it finish all flushes and merges before its directory is deleted.
        using var flushing = _member.With("--snapshot-count=1");
        flushing.Start();
        await flushing.UntilReadyAsync();
        await flushing.UntilLoggedAsync("history has an ID");
        await Ctl.SucceedAsync("put", "key", "saved");
        await Ctl.SucceedAsync("defrag");
        await ShellAsync("rm -r data");

        var refusal = await Ctl.RunAsync("snapshot", "save", "backup.db");
        refusal.Errors.Should().ContainAll("data/member/snap (deleted)", "kvctl export --output keys.jsonl");
        await Ctl.SucceedAsync("export", "--output", "keys.jsonl");

        await flushing.TerminateAsync();
        await StartAsync();
        await Ctl.SucceedAsync("import", "keys.jsonl");
        (await Ctl.SucceedAsync("get", "key")).Should().Contain("saved");
    }

    /// <summary>An older copy of the log stands for a log whose end was never synced.</summary>
    [Fact]
    public async Task LogBehindTheStore_AdvisesARecovery_WhichKeepsTheKeys()
    {
        await StartAsync();
        await ShellAsync("cp -a data/member/wal synced");
        await Ctl.SucceedAsync("put", "key", "saved");
        await _member.TerminateAsync();
        await ShellAsync("rm -r data/member/wal; mv synced data/member/wal");

        var refusal = await ChildProcess.RunAsync(_member.Program, [.. _member.Arguments]);
        refusal.Errors.Should().Contain("kvctl member recover").And.NotContain("remove the member");
        await Offline.SucceedAsync("member", "recover", "--data-dir", "data");

        await ShouldStartWithAsync("saved");
    }

    /// <summary>The member runs on a restored directory too, so the stores in both have the same name.</summary>
    private async Task StartBesideARestoredDirectoryAsync()
    {
        await StartAsync();
        await Ctl.SucceedAsync("put", "key", "saved");
        await Ctl.SucceedAsync("snapshot", "save", "backup.db");
        await _member.TerminateAsync();
        await Offline.SucceedAsync([
            "snapshot",
            "restore",
            "backup.db",
            "--data-dir=restored",
            .. RestoreFlags(_member),
        ]);
        await ShellAsync("rm -r data; cp -a restored data");
        await StartAsync();
    }

    /// <summary>The flags with which a restore makes a cluster of only this member.</summary>
    internal static string[] RestoreFlags(ServerProcess member)
    {
        var peer = $"http://127.0.0.1:{member.PeerPort}";
        return
        [
            $"--name={member.Name}",
            $"--initial-cluster={member.Name}={peer}",
            $"--initial-advertise-peer-urls={peer}",
        ];
    }

    private async Task ShouldStartWithAsync(string value)
    {
        await StartAsync();
        (await Ctl.SucceedAsync("get", "key", "--print-value-only")).Trim().Should().Be(value);
        await _member.TerminateAsync();
    }

    private Task StartAsync()
    {
        _member.Start();
        return _member.UntilReadyAsync();
    }

    private async Task ShellAsync(string commands)
    {
        var result = await ChildProcess.RunAsync("sh", ["-ec", $"cd \"$0\"; {commands}", _folder.Path]);
        result.ExitCode.Should().Be(0, result.Errors);
    }
}
