using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Root runs offline commands on the directories of another user, who must still own every file.</summary>
[Trait("Tier", "e2e")]
public sealed class DirectoryOwnerTests : IDisposable
{
    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("", "hashkv")]
    [InlineData("rm log/LOCK", "hashkv")]
    [InlineData("", "migrate --target-version 3.7")]
    [InlineData("", "defrag")]
    [InlineData("", "member recover")]
    [InlineData("rm -r data/* log", "snapshot restore backup.db")]
    public async Task CommandOfRoot_LeavesAllFilesToTheOwner(string preparation, string command)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "needs root");
        string[] directories = ["--data-dir", _folder.Combine("data"), "--wal-dir", _folder.Combine("log")];
        using var member = ServerProcess.OneMember(Checkout.Server, _folder.Path, directories);
        var ctl = Kvctl.At(member.Endpoint);
        member.Start();
        await member.UntilReadyAsync();
        await ctl.SucceedAsync("put", "key", "value");
        await ctl.SucceedAsync("snapshot", "save", _folder.Combine("backup.db"));
        await member.TerminateAsync();
        await ShellAsync($"chown -R 4711:4712 data log; {preparation}");

        var words = command.Split(' ');
        var restoreFlags = words[0] == "snapshot" ? DirectorySlipTests.RestoreFlags(member) : [];
        var offline = Kvctl.Plain with { Folder = _folder.Path };
        await offline.SucceedAsync([.. words, .. directories, .. restoreFlags]);

        (await ShellAsync("find data log ! -uid 4711 -o ! -gid 4712")).Should().BeEmpty();
        member.Start();
        await member.UntilReadyAsync();
        (await ctl.SucceedAsync("get", "key")).Should().Contain("value");
    }

    private async Task<string> ShellAsync(string commands)
    {
        var result = await ChildProcess.RunAsync("sh", ["-ec", $"cd \"$0\"; {commands}", _folder.Path]);
        result.ExitCode.Should().Be(0, result.Errors);
        return result.Output;
    }
}
