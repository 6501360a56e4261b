using System.Runtime.Versioning;
using System.Text;
using KvStore.Testing;

namespace KvStore.Server.Tests;

public sealed class AuditFileTests : IDisposable
{
    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    [UnsupportedOSPlatform("windows")]
    public async Task Rotation_KeepsTheNewestFiles_ForTheOwnerOnly()
    {
        var file = new AuditFile(
            _folder.Combine("audit.log"),
            new LogRotation { FileBytesMax = 5, BackupsMax = 2 },
            SteppingTime(),
            NullLogger.Instance
        );
        foreach (var letter in "abcdefg")
            file.Append([(byte)letter, (byte)'\n']);
        await file.Tidied;
        var files = Directory.GetFiles(_folder.Path).Order(StringComparer.Ordinal).ToList();
        files.Select(File.ReadAllText).Should().Equal("c\nd\n", "e\nf\n", "g\n");
        files.Select(File.GetUnixFileMode).Distinct().Should().Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    [Fact]
    public void Sync_CoversTheNameOfANewFile_Once()
    {
        var path = _folder.Combine("audit.log");
        var file = new AuditFile(path, new LogRotation(), SteppingTime(), NullLogger.Instance);
        using var events = new DirectoryEvents(_folder.Path);
        for (var files = 0; files < 2; files++)
        {
            for (var lines = 0; lines < 2; lines++)
            {
                file.Append("a\n"u8);
                file.Sync();
                events.Take().Count(seen => seen == "open .").Should().Be(lines == 0 ? 1 : 0);
            }

            File.Delete(path);
        }
    }

    [Fact]
    public async Task Compression_SyncsTheNewName_BeforeItDeletesTheOldFile()
    {
        var file = new AuditFile(
            _folder.Combine("audit.log"),
            new LogRotation { FileBytesMax = 2, Compresses = true },
            SteppingTime(),
            NullLogger.Instance
        );
        using var events = new DirectoryEvents(_folder.Path);
        file.Append("a\n"u8);
        file.Append("b\n"u8);
        await file.Tidied;
        string.Join("; ", events.Take()).Should().Match("*; rename to audit-*.log.gz; open .; delete audit-*.log");
    }

    [Theory]
    [InlineData("", "")]
    [InlineData("old\n", "old\n")]
    [InlineData("torn", "torn\n")]
    public void DiskThatFillsAtAnyByte_LeavesNoPartOfALine(string before, string kept)
    {
        var whole = kept + "one\ntwo\n";
        for (var room = before.Length; room < whole.Length; room++)
        {
            using var disk = new SmallDisk { Room = room };
            disk.Write(Encoding.UTF8.GetBytes(before).AsSpan());
            Invoking(() => AuditFile.AppendWhole(disk, "one\ntwo\n"u8)).Should().Throw<IOException>();
            Encoding.UTF8.GetString(disk.ToArray()).Should().Be(before);
            disk.Room = whole.Length;
            AuditFile.AppendWhole(disk, "one\ntwo\n"u8);
            Encoding.UTF8.GetString(disk.ToArray()).Should().Be(whole);
        }
    }

    [Fact]
    public async Task FailedRotation_IsLoggedOnce_LosesNoLine_AndIsRepeated()
    {
        var lines = new LoggedLines();
        var file = new AuditFile(
            _folder.Combine("audit.log"),
            new LogRotation { FileBytesMax = 2 },
            SteppingTime(),
            lines.Logger
        );
        // Occupy the file names that the first two attempts at rotation will choose.
        foreach (var second in "12")
            await File.WriteAllTextAsync(_folder.Combine($"audit-1970-01-01T00-00-0{second}.000.log"), "old\n");
        foreach (var letter in "abcd")
            file.Append([(byte)letter, (byte)'\n']);
        await file.Tidied;
        lines.Take().Should().ContainSingle().Which.Should().Contain("cannot rotate the audit log");
        Directory
            .GetFiles(_folder.Path)
            .Order(StringComparer.Ordinal)
            .Select(File.ReadAllText)
            .Should()
            .Equal("old\n", "old\n", "a\nb\nc\n", "d\n");
    }

    [Fact]
    public void DeletedDirectory_IsLoggedOnce_AndTheFileComesBackWithIt()
    {
        var lines = new LoggedLines();
        var directory = Directory.CreateDirectory(_folder.Combine("logs"));
        var file = new AuditFile(
            _folder.Combine("logs/audit.log"),
            new LogRotation(),
            TimeProvider.System,
            lines.Logger
        );
        directory.Delete(recursive: true);
        for (var i = 0; i < 3; i++)
            Invoking(() => file.Append("a\n"u8)).Should().Throw<IOException>();
        lines.Take().Should().ContainSingle().Which.Should().Contain("cannot write the audit log");
        directory.Create();
        file.Append("a\n"u8);
        lines.Take().Should().ContainSingle().Which.Should().Contain("writing the audit log again");
        File.ReadAllText(_folder.Combine("logs/audit.log")).Should().Be("a\n");
    }

    [Theory]
    [InlineData("missing/audit.log", "its directory does not exist")]
    [InlineData("", "it is a directory")]
    [InlineData("/dev/null", "name a regular file")]
    public void BadPath_StopsTheStart(string name, string cause) =>
        Invoking(() =>
                new AuditFile(_folder.Combine(name), new LogRotation(), TimeProvider.System, NullLogger.Instance)
            )
            .Should()
            .Throw<StartException>()
            .WithMessage($"--audit-log: cannot write {_folder.Combine(name)}: *{cause}*");

    /// <summary>A clock that starts one second after the epoch, and advances by a second whenever it is read.</summary>
    private static FakeTimeProvider SteppingTime() =>
        new(DateTimeOffset.FromUnixTimeSeconds(1)) { AutoAdvanceAmount = TimeSpan.FromSeconds(1) };

    private sealed class SmallDisk : MemoryStream
    {
        public int Room { get; set; }

        public override void Write(ReadOnlySpan<byte> buffer)
        {
            foreach (var each in buffer)
                WriteByte(Length < Room ? each : throw new IOException("No space left on device"));
        }
    }
}
