using System.Text;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

public sealed class WholeFileTests : IDisposable
{
    private readonly TestFolder _folder = new();

    private string Target => _folder.Combine("backup.db");

    private string Part => Target + SnapshotDownload.Unfinished;

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Write_WhileAnotherIsUnfinished_IsRefused_AndTheOtherIsSaved()
    {
        var goOn = new TaskCompletionSource();
        var first = WriteAsync("first", goOn.Task);

        var second = Awaiting(() => WriteAsync("second", Task.CompletedTask));

        await second.Should().ThrowAsync<IOException>().WithMessage($"*{Part}*being used by another process*");
        goOn.SetResult();
        await first;
        (await File.ReadAllTextAsync(Target)).Should().Be("first");
        Directory.EnumerateFiles(_folder.Path).Should().Equal(Target);
    }

    [Fact]
    public async Task UnfinishedFile_ThatAnotherProgramReplaced_IsNeitherRenamedNorDeleted()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "only on Linux is an open file compared with its name");
        await File.WriteAllTextAsync(Target, "older");
        var goOn = new TaskCompletionSource();
        var writing = WriteAsync("ours", goOn.Task);

        File.Delete(Part);
        await File.WriteAllTextAsync(Part, "theirs");
        goOn.SetResult();

        await Awaiting(() => writing).Should().ThrowAsync<IOException>().WithMessage("*nothing was saved");
        (await File.ReadAllTextAsync(Target)).Should().Be("older");
        (await File.ReadAllTextAsync(Part)).Should().Be("theirs");
    }

    [Fact]
    public async Task UnfinishedFile_OfAKilledCommand_IsReplaced()
    {
        await File.WriteAllTextAsync(Part, "what the killed command had written");

        await WriteAsync("new", Task.CompletedTask);

        (await File.ReadAllTextAsync(Target)).Should().Be("new");
        Directory.EnumerateFiles(_folder.Path).Should().Equal(Target);
    }

    [Fact]
    public async Task Write_ThatFails_KeepsTheOlderFile_AndLetsTheNextOneSucceed()
    {
        await File.WriteAllTextAsync(Target, "older");

        var failing = Awaiting(() => WriteAsync("lost", Task.FromException(new TimeoutException())));

        await failing.Should().ThrowAsync<TimeoutException>();
        Directory.EnumerateFiles(_folder.Path).Should().Equal(Target);
        (await File.ReadAllTextAsync(Target)).Should().Be("older");
        await WriteAsync("new", Task.CompletedTask);
        (await File.ReadAllTextAsync(Target)).Should().Be("new");
    }

    /// <summary>No file can be that long, so each flush of the buffer fails, as on a full disk.</summary>
    [Fact]
    public async Task Buffer_ThatCannotBeWritten_LeavesNoFile()
    {
        var writing = WholeFile.WriteAsync(
            Target,
            Part,
            static file =>
            {
                file.Position = long.MaxValue - 1;
                file.Write("too much"u8);
                return Task.FromResult(0);
            },
            CancellationToken.None
        );

        await Awaiting(() => writing).Should().ThrowAsync<IOException>();
        Directory.EnumerateFiles(_folder.Path).Should().BeEmpty();
    }

    [Fact]
    public async Task Link_AtTheUnfinishedName_IsDeleted_AndNotFollowed()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "links need a privilege there");
        File.CreateSymbolicLink(Part, _folder.Combine("missing"));

        await WriteAsync("new", Task.CompletedTask);

        Directory.EnumerateFiles(_folder.Path).Should().Equal(Target);
    }

    /// <summary>The unfinished file exists when this returns, and is finished after <paramref name="pause"/>.</summary>
    private Task<long> WriteAsync(string text, Task pause) =>
        WholeFile.WriteAsync(
            Target,
            Part,
            async file =>
            {
                await pause;
                await file.WriteAsync(Encoding.ASCII.GetBytes(text));
                return file.Length;
            },
            CancellationToken.None
        );
}
