using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Runs copies of the programs that have no usable librocksdb.so beside them.</summary>
[Trait("Tier", "e2e")]
public sealed class MissingLibraryTests : IDisposable
{
    private const string Library = "librocksdb.so";
    private const string Missing = "librocksdb.so: cannot open shared object file: No such file or directory";

    private readonly TestFolder _programs = new();
    private readonly TestFolder _system = new();
    private readonly TestFolder _work = new();

    private static string RealLibrary => Path.Combine(Path.GetDirectoryName(Checkout.Server)!, Library);

    public void Dispose()
    {
        _programs.Dispose();
        _system.Dispose();
        _work.Dispose();
    }

    [Fact]
    public async Task Server_Alone_SaysWhatToDo_AndStartsOnceThatIsDone()
    {
        using var member = await CopyMemberAsync();
        await AssertStartIsRefusedAsync(member, Missing);
        AssertRefusal(await ChildProcess.RunAsync(member.Program, ["check", .. member.Arguments]), Missing);
        (await ChildProcess.RunAsync(member.Program, ["--version"])).ExitCode.Should().Be(0);

        File.Copy(RealLibrary, _programs.Combine(Library));
        member.Start();
        await member.UntilReadyAsync();
    }

    [Theory]
    [InlineData(0, 0, "file too short")]
    [InlineData(1, 1_000_000, "invalid ELF header")]
    [InlineData(0, 1_000_000, "the file is incomplete")]
    public async Task Server_WithAPartOfTheLibrary_GivesTheReason(int start, int length, string reason)
    {
        using var member = await CopyMemberAsync();
        var whole = await File.ReadAllBytesAsync(RealLibrary);
        await File.WriteAllBytesAsync(_programs.Combine(Library), whole.AsMemory(start, length));

        await AssertStartIsRefusedAsync(member, $"{_programs.Combine(Library)}: {reason}");
    }

    [Fact]
    public async Task Server_WithTheLibrariesOfTheSystem_TakesOnlyANewOne()
    {
        using var member = await CopyMemberAsync();
        var old = await HangingDisk.CompileAsync("void rocksdb_writebatch_create(void) {}");
        await File.WriteAllBytesAsync(_system.Combine(Library), old);
        await AssertStartIsRefusedAsync(member, "librocksdb.so: older than 9.4");

        File.Copy(RealLibrary, _system.Combine("librocksdb.so.10"));
        member.Start();
        await member.UntilReadyAsync();
    }

    [Theory]
    [InlineData("snapshot restore backup.db --data-dir data")]
    [InlineData("archive restore archive --data-dir data")]
    [InlineData("member recover --data-dir data")]
    [InlineData("defrag --data-dir data")]
    [InlineData("migrate --data-dir data --target-version 3.6")]
    [InlineData("hashkv backup.db")]
    public async Task Kvctl_Alone_RefusesToOpenAStore(string command)
    {
        var kvctl = await CopyKvctlAsync();
        AssertRefusal(await kvctl.RunAsync(command.Split(' ')), Missing);
    }

    [Fact]
    public async Task Kvctl_Alone_StillMaintainsARunningMember()
    {
        using var cluster = await ProcessCluster.StartAsync(new() { Members = 1 });
        var kvctl = await CopyKvctlAsync() with { Flags = cluster.Ctl().Flags };

        await kvctl.SucceedAsync("defrag");
        await kvctl.SucceedAsync("snapshot", "save", "backup.db");
        await kvctl.SucceedAsync("snapshot", "status", "backup.db");
    }

    private async Task<ServerProcess> CopyMemberAsync() =>
        ServerProcess
            .OneMember(await CopyWithoutLibraryAsync(Checkout.Server), _work.Combine("data"))
            .With("--log-outputs", $"stderr,{_work.Combine("log")}")
            .In(new Dictionary<string, string> { ["LD_LIBRARY_PATH"] = _system.Path });

    private async Task<Kvctl> CopyKvctlAsync() =>
        new() { Program = await CopyWithoutLibraryAsync(Checkout.Ctl), Folder = _work.Path };

    /// <summary>Copies the other files of the folder too, because a program that is not native needs them.</summary>
    private async Task<string> CopyWithoutLibraryAsync(string program)
    {
        var folder = Path.GetDirectoryName(program)!;
        var files = Directory.GetFiles(folder).Where(static file => Path.GetFileName(file) != Library);
        // If this process wrote the executable, a child that another test is starting could inherit the open file, and
        // the program would fail to start (ETXTBSY).
        var copied = await ChildProcess.RunAsync("cp", [.. files, _programs.Path]);
        copied.Errors.Should().BeEmpty();
        return _programs.Combine(Path.GetFileName(program));
    }

    private async Task AssertStartIsRefusedAsync(ServerProcess member, string reason)
    {
        member.Start();
        AssertRefusal(await member.Process.FinishAsync("", Timeouts.Usual), reason);
    }

    private void AssertRefusal(ProcessResult result, string reason)
    {
        var lines = (result.Output + result.Errors).TrimEnd().Split('\n');
        lines.Should().ContainSingle().Which.Should().Match($"*{reason}*copy {Library} * into {_programs.Path}/*");
        result.ExitCode.Should().Be(1);
        Directory.GetFileSystemEntries(_work.Path).Should().BeEmpty();
    }
}
