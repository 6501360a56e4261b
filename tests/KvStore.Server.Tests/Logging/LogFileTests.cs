using System.IO.Compression;
using KvStore.Testing;
using Serilog.Events;
using Serilog.Formatting;
using Serilog.Parsing;

namespace KvStore.Server.Tests;

public sealed class LogFileTests : IDisposable
{
    private readonly TestFolder _folder = new();
    private readonly FakeTimeProvider _clock = new(new DateTimeOffset(2026, 1, 2, 3, 4, 3, 6, TimeSpan.Zero));

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void Lines_AreAppendedToWhatIsThere()
    {
        File.WriteAllText(_folder.Combine("a.log"), "before\n");
        using (var file = Open(null))
            Write(file, "one", "two");
        File.ReadAllText(_folder.Combine("a.log")).Should().Be("before\none\ntwo\n");
    }

    [Fact]
    [System.Runtime.Versioning.UnsupportedOSPlatform("windows")]
    public void NewFile_IsPrivateToItsOwner()
    {
        using (Open(null))
            File.GetUnixFileMode(_folder.Combine("a.log")).Should().Be(UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    /// <summary>A full disk drops lines, as a full log queue does. The process still shuts down cleanly.</summary>
    [Fact]
    public void FullDisk_LosesLines_AndEndsInOrder()
    {
        Assert.SkipUnless(File.Exists("/dev/full"), "needs /dev/full");
        using var file = new LogFile("/dev/full", new MessageAlone(), null, _clock);
        Invoking(() => Write(file, "one")).Should().ThrowExactly<IOException>();
    }

    [Fact]
    public void FullFile_IsRotatedToATimestampedName()
    {
        using (var file = Open(new LogRotation { FileBytesMax = 8 }))
            Write(file, "one", "two", "three");
        Names().Should().Equal("a-2026-01-02T03-04-06.006.log", "a.log");
        File.ReadAllText(_folder.Combine("a-2026-01-02T03-04-06.006.log")).Should().Be("one\ntwo\n");
        File.ReadAllText(_folder.Combine("a.log")).Should().Be("three\n");
    }

    [Fact]
    public void OlderFiles_BeyondTheirNumberOrAge_AreDeleted()
    {
        File.WriteAllText(_folder.Combine("a-2025-12-01T00-00-00.000.log"), "a month");
        File.WriteAllText(_folder.Combine("a-notes.log"), "somebody's");
        using (var file = Open(new LogRotation { FileBytesMax = 4, AgeDaysMax = 7 }))
            Write(file, "one", "two");
        Names().Should().Equal("a-2026-01-02T03-04-05.006.log", "a-notes.log", "a.log");

        using (var file = Open(new LogRotation { FileBytesMax = 4, BackupsMax = 2 }))
            Write(file, "three", "four", "five");
        Names()
            .Should()
            .Equal("a-2026-01-02T03-04-07.006.log", "a-2026-01-02T03-04-08.006.log", "a-notes.log", "a.log");
    }

    [Fact]
    public void OlderFiles_AreCompressed()
    {
        using (var file = Open(new LogRotation { FileBytesMax = 4, Compresses = true }))
            Write(file, "one", "two");
        Names().Should().Equal("a-2026-01-02T03-04-05.006.log.gz", "a.log");
        using var reader = new StreamReader(
            new GZipStream(
                File.OpenRead(_folder.Combine("a-2026-01-02T03-04-05.006.log.gz")),
                CompressionMode.Decompress
            )
        );
        reader.ReadToEnd().Should().Be("one\n");
        if (!OperatingSystem.IsWindows())
            File.GetUnixFileMode(_folder.Combine("a-2026-01-02T03-04-05.006.log.gz"))
                .Should()
                .Be(UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    /// <summary>
    /// A directory occupies the name for the rotated file. Logging continues, and rotation is retried when the file has
    /// grown by its size limit again.
    /// </summary>
    [Fact]
    public void FullFile_ThatCannotBeRotated_KeepsGrowing()
    {
        Directory.CreateDirectory(_folder.Combine("a-2026-01-02T03-04-06.006.log"));
        using (var file = Open(new LogRotation { FileBytesMax = 8 }))
            Write(file, "one", "two", "three", "4", "five");
        Names().Should().Equal("a-2026-01-02T03-04-08.006.log", "a.log");
        File.ReadAllText(_folder.Combine("a-2026-01-02T03-04-08.006.log")).Should().Be("one\ntwo\nthree\n4\n");
        File.ReadAllText(_folder.Combine("a.log")).Should().Be("five\n");
    }

    [Fact]
    public void File_ThatIsEmptied_BeginsWithTheNextLine_AndIsNotRotatedEarly()
    {
        using var file = Open(new LogRotation { FileBytesMax = 8 });
        Write(file, "one");
        new FileStream(_folder.Combine("a.log"), FileMode.Truncate, FileAccess.Write, FileShare.ReadWrite).Dispose();
        Write(file, "two", "six");
        File.ReadAllText(_folder.Combine("a.log")).Should().Be("two\nsix\n");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void File_ThatIsMoved_IsOpenedAgain(bool isReplaced)
    {
        using var file = Open(null);
        Write(file, "one");
        File.Move(_folder.Combine("a.log"), _folder.Combine("a.log.1"));
        if (isReplaced)
            File.WriteAllText(_folder.Combine("a.log"), "");
        Write(file, "two");
        File.ReadAllText(_folder.Combine("a.log.1")).Should().Be("one\n");
        File.ReadAllText(_folder.Combine("a.log")).Should().Be("two\n");
    }

    [Fact]
    public void File_WithTwoWriters_KeepsTheLinesOfBoth()
    {
        using var first = Open(null);
        using var second = Open(null);
        Write(first, "one");
        Write(second, "two");
        File.ReadAllText(_folder.Combine("a.log")).Should().Be("one\ntwo\n");
    }

    [Fact]
    public void Link_Stays_AndItsTargetIsRotated()
    {
        File.CreateSymbolicLink(_folder.Combine("a.log"), "b.log");
        using (var file = Open(new LogRotation { FileBytesMax = 4 }))
            Write(file, "one", "two");
        Names().Should().Equal("a.log", "b-2026-01-02T03-04-05.006.log", "b.log");
        File.ReadAllText(_folder.Combine("a.log")).Should().Be("two\n");
    }

    [Fact]
    public async Task Pipe_IsNeverRotated()
    {
        (await ChildProcess.RunAsync("mkfifo", [_folder.Combine("a.log")])).ExitCode.Should().Be(0);
        var reading = ChildProcess.RunAsync("cat", [_folder.Combine("a.log")]);
        using (var file = Open(new LogRotation { FileBytesMax = 4 }))
            Write(file, "one", "two");
        (await reading).Output.Should().Be("one\ntwo\n");
    }

    private LogFile Open(LogRotation? rotation) => new(_folder.Combine("a.log"), new MessageAlone(), rotation, _clock);

    private string[] Names() =>
        [.. Directory.GetFiles(_folder.Path).Select(path => Path.GetFileName(path)).Order(StringComparer.Ordinal)];

    /// <summary>Logs each message, after advancing the fake clock by a second.</summary>
    private void Write(LogFile file, params string[] messages)
    {
        foreach (var message in messages)
        {
            _clock.Advance(TimeSpan.FromSeconds(1));
            file.Emit(
                new LogEvent(
                    _clock.GetUtcNow(),
                    LogEventLevel.Information,
                    null,
                    new MessageTemplateParser().Parse(message),
                    []
                )
            );
        }
    }

    private sealed class MessageAlone : ITextFormatter
    {
        public void Format(LogEvent logEvent, TextWriter output) => output.WriteLine(logEvent.MessageTemplate.Text);
    }
}
