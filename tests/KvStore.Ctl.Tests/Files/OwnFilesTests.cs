using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>The moments of a command that a test cannot choose from outside its process.</summary>
public sealed class OwnFilesTests : IDisposable
{
    private readonly TestFolder _folder = new();
    private readonly CancellationTokenSource _signal = new();

    public void Dispose()
    {
        _signal.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public async Task Restore_SignalAfterItsLastRead_LeavesNothing()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "a restore needs Linux");
        string[] directories = ["--data-dir", _folder.Combine("a/data"), "--wal-dir", _folder.Combine("b/log")];
        using var call = new CtlRun { Stopping = _signal.Token }.Parse(["snapshot", "restore", "f", .. directories]);
        var target = new RestoreTarget(call);
        var plan = await FoundingFlags.PlanAsync(target, TimeProvider.System, CancellationToken.None);

        var restore = () => new NewDataDirectory(call, target).Restore(plan, _ =>
            {
                _signal.Cancel();
                return new Revision(1);
            });

        restore.Should().Throw<OperationCanceledException>();
        Directory.EnumerateFileSystemEntries(_folder.Path).Should().BeEmpty();
    }

    [Fact]
    public async Task File_SignalAfterItsLastWrite_KeepsTheOlderFile()
    {
        var target = _folder.Combine("out");
        await File.WriteAllTextAsync(target, "older");

        var writing = WholeFile.WriteAsync(target, WriteAsync, _signal.Token);

        await Awaiting(() => writing).Should().ThrowAsync<OperationCanceledException>();
        Directory.EnumerateFiles(_folder.Path).Select(File.ReadAllText).Should().Equal("older");

        async Task<int> WriteAsync(FileStream file)
        {
            file.Write("newer"u8);
            await _signal.CancelAsync();
            return 0;
        }
    }

    [Fact]
    public async Task File_OfARunningCommand_IsNotTakenForALeftover()
    {
        var target = _folder.Combine("out");
        var goOn = new TaskCompletionSource<int>();
        var running = WholeFile.WriteAsync(target, _ => goOn.Task, CancellationToken.None);

        await WholeFile.WriteAsync(target, static _ => Task.FromResult(0), CancellationToken.None);

        goOn.SetResult(1);
        (await running).Should().Be(1);
    }

    [Fact]
    public void Directory_OfARunningCommand_OrALink_IsNotTakenForALeftover()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "only Linux locks a directory");
        var names = WorkNames.Beside(_folder.Combine("out"));
        var link = Directory.CreateSymbolicLink(names.New(), Directory.CreateDirectory(_folder.Combine("a")).FullName);
        using var running = WorkDirectory.Create(names);

        WorkDirectory.Create(names).Dispose();

        Directory
            .GetDirectories(_folder.Path)
            .Should()
            .BeEquivalentTo(_folder.Combine("a"), link.FullName, running.Path);
    }
}
