using System.Runtime.InteropServices;
using KvStore.Testing;

namespace KvStore.Platform.Linux.Tests;

/// <summary>
/// Tests what OsFileSystem offers beyond the contract of all file systems: permissions, reserved space and the sync
/// hook.
/// </summary>
public sealed partial class OsFileSystemTests : IDisposable
{
    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    /// <summary>
    /// CVE-2020-15113: an existing directory that other users can access is made private, and the change is reported.
    /// </summary>
    [Fact]
    public void PrepareDataDirectory_OpenToOthers_ClosedAndReported()
    {
        var path = _folder.Combine("data");
        Directory.CreateDirectory(
            path,
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute | UnixFileMode.GroupRead
        );
        OsFileSystem.PrepareDataDirectory(path).Should().Be(DirectoryAccess.Closed);
        File.GetUnixFileMode(path)
            .Should()
            .Be(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        OsFileSystem.PrepareDataDirectory(path).Should().Be(DirectoryAccess.Private);
    }

    /// <summary>
    /// CVE-2020-15113: if a user cannot make the directory private, the result says so. The test needs root to act as a
    /// second user.
    /// </summary>
    [Fact]
    public void PrepareDataDirectory_OfAnotherUser_IsReportedAsOpen()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess && OperatingSystem.IsLinux(), "needs root on Linux");
        const uint Nobody = 65534;
        const UnixFileMode Open = (UnixFileMode)0b111_111_111;
        var path = Directory.CreateDirectory(_folder.Combine("data")).FullName;
        File.SetUnixFileMode(_folder.Path, Open);
        File.SetUnixFileMode(path, Open);
        Exception? refusal = null;
        var access = DirectoryAccess.Private;
        var other = new Thread(() =>
        {
            var own = SetFileUser(Nobody);
            refusal = Record.Exception(() => access = OsFileSystem.PrepareDataDirectory(path));
            _ = SetFileUser(own);
        });

        other.Start();
        other.Join();

        (refusal, access).Should().Be((null, DirectoryAccess.Open));
        File.GetUnixFileMode(path).Should().Be(Open);
    }

    /// <summary>A link to itself makes each look fail, as a folder without rights does, but also for root.</summary>
    [Fact]
    public void Calls_OnAPathThatCannotBeExamined_DoNotTakeItForMissing()
    {
        var files = new OsFileSystem();
        var loop = File.CreateSymbolicLink(_folder.Combine("loop"), "loop").FullName;
        var path = loop + "/name";

        Invoking(() => files.Exists(path)).Should().Throw<StorageException>();
        Invoking(() => files.List(path)).Should().Throw<StorageException>();
        Invoking(() => files.List(loop)).Should().Throw<StorageException>();
        Invoking(() => files.Delete(path)).Should().Throw<StorageException>();
        Invoking(() => files.DeleteDirectory(path)).Should().Throw<StorageException>();
        var renaming = Invoking(() => files.Rename(path, _folder.Combine("other")));
        renaming.Should().Throw<StorageException>().Which.Failure.Should().NotBe(StorageFailure.NotFound);
    }

    [Theory]
    [InlineData("missing")]
    [InlineData("missing/name")]
    [InlineData("file/name")]
    [InlineData("dangling/name")]
    [InlineData("no\0name")]
    public void Calls_OnAPathThatIsKnownToBeMissing_FindNothing(string name)
    {
        var files = new OsFileSystem();
        File.WriteAllText(_folder.Combine("file"), "");
        File.CreateSymbolicLink(_folder.Combine("dangling"), "missing");
        var path = $"{_folder.Path}/{name}";

        files.Delete(path);
        files.DeleteDirectory(path);

        files.Exists(path).Should().BeFalse();
        files.List(path).Should().BeEmpty();
        files.List(_folder.Path).Should().Equal("dangling", "file");
    }

    [Theory]
    [InlineData(1, false)] // EPERM
    [InlineData(12, false)] // ENOMEM
    [InlineData(13, false)] // EACCES
    [InlineData(23, false)] // ENFILE
    [InlineData(24, false)] // EMFILE
    [InlineData(5, true)] // EIO
    public void Error_ForALackOfRightsMemoryOrDescriptors_IsNoDamage(int error, bool mayBeDamage)
    {
        StorageErrors.OfNumber(error, "read", "file").MayBeDamage.Should().Be(mayBeDamage);
        StorageErrors.Of(new IOException("failed", error), "read", "file")!.MayBeDamage.Should().Be(mayBeDamage);
    }

    [Fact]
    public void PrepareDataDirectory_Missing_MadePrivate()
    {
        var path = _folder.Combine("data");
        OsFileSystem.PrepareDataDirectory(path);
        OsFileSystem.PrepareDataDirectory(path);
        File.GetUnixFileMode(path)
            .Should()
            .Be(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
    }

    [Fact]
    public void Create_NewFile_PrivateToTheUser()
    {
        new OsFileSystem().Create(_folder.Combine("a")).Dispose();
        File.GetUnixFileMode(_folder.Combine("a")).Should().Be(UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    [Fact]
    public void Sync_Succeeded_DurationIsReported()
    {
        var times = new List<TimeSpan>();
        using var file = new OsFileSystem(times.Add).Create(_folder.Combine("a"));
        file.WriteAt(0, "abc"u8);
        file.Sync();
        times.Should().ContainSingle().Which.Should().BeGreaterThan(TimeSpan.Zero);
    }

    [Fact]
    public void WriteAt_FullDevice_NoSpace()
    {
        // Every write to /dev/full fails with ENOSPC.
        using var file = new OsFileSystem().Open("/dev/full");
        Invoking(() => file.WriteAt(0, "abc"u8))
            .Should()
            .ThrowExactly<StorageException>()
            .Which.Failure.Should()
            .Be(StorageFailure.NoSpace);
    }

    /// <summary>Sets the file system user ID of the calling thread only, and returns the previous ID.</summary>
    [LibraryImport("libc", EntryPoint = "setfsuid")]
    private static partial uint SetFileUser(uint user);
}
