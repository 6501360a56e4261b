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
