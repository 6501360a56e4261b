using KvStore.Testing;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Platform.Linux.Tests;

/// <summary>Large deleted files are truncated step by step. Files that still have a name are never changed.</summary>
/// <remarks>These tests run alone, because a process that is being started shares their open files.</remarks>
[CollectionDefinition(nameof(SpaceReleaseTests), DisableParallelization = true)]
[Collection(nameof(SpaceReleaseTests))]
public sealed class SpaceReleaseTests : IDisposable
{
    private const long Megabyte = 1 << 20;

    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void RemovedFile_IsFreedInSteps()
    {
        using var release = new SpaceRelease([_folder.Path], filesMax: 10);
        Make("db/1.sst", 20 * Megabyte).Dispose();
        using var table = Locate("db/1.sst");
        release.Poll();
        File.Delete(_folder.Combine("db/1.sst"));
        release.Poll();

        LengthOf(table).Should().Be(20 * Megabyte);
        release.Step().Should().BeTrue();
        LengthOf(table).Should().Be(12 * Megabyte);
        release.Step().Should().BeTrue();
        release.Step().Should().BeTrue();
        LengthOf(table).Should().Be(0);
        release.Step().Should().BeFalse();
    }

    [Fact]
    public void RemovedFile_ThatIsStillOpen_StaysReadable()
    {
        using var release = new SpaceRelease([_folder.Path], filesMax: 10);
        using var table = Make("db/1.sst", 20 * Megabyte);
        release.Poll();
        File.Delete(_folder.Combine("db/1.sst"));
        release.Poll();

        release.Step().Should().BeTrue();

        RandomAccess.GetLength(table).Should().Be(20 * Megabyte);
    }

    [Fact]
    public void FilesOfADeletedDirectory_StayReadable()
    {
        Make("db/1.sst", 20 * Megabyte).Dispose();
        using var table = Locate("db/1.sst");
        var directory = _folder.Combine("db");
        var pins = new PinnedDirectories();
        pins.Pin(directory);
        using var release = new SpaceRelease([pins.Resolve(directory)], filesMax: 10);
        release.Poll();
        Directory.Delete(directory, recursive: true);
        release.Poll();

        release.Step().Should().BeTrue();
        LengthOf(table).Should().Be(20 * Megabyte);
    }

    [Fact]
    public void FileWithAnotherName_IsNotTouched()
    {
        using var release = new SpaceRelease([_folder.Path], filesMax: 10);
        using var table = Make("db/1.sst", 20 * Megabyte);
        Directory.CreateDirectory(_folder.Combine("checkpoint"));
        release.Poll();
        Link(_folder.Combine("db/1.sst"), _folder.Combine("checkpoint/1.sst"));
        File.Delete(_folder.Combine("db/1.sst"));
        release.Poll();

        release.Step().Should().BeFalse();
        RandomAccess.GetLength(table).Should().Be(20 * Megabyte);

        File.Delete(_folder.Combine("checkpoint/1.sst"));
        release.Poll();
        release.Step().Should().BeTrue();
    }

    [Theory]
    [InlineData(35, 64, 256)]
    [InlineData(90, 4, 90)]
    [InlineData(90, 1, 0)]
    public void RemovedFiles_WaitUpToTwoGibibytes_UnlessTheyAreSmall(int files, int megabytes, int steps)
    {
        using var release = new SpaceRelease([_folder.Path], filesMax: 100);
        for (var i = 0; i < files; i++)
            Make($"{i}.wal", megabytes * Megabyte).Dispose();
        release.Poll();
        foreach (var file in Directory.GetFiles(_folder.Path))
            File.Delete(file);
        release.Poll();

        for (var i = 0; i < steps; i++)
            release.Step().Should().BeTrue();
        release.Step().Should().BeFalse();
    }

    [Fact]
    public void FilesOfARemovedCopy_LeaveTheirDescriptorsToOthers()
    {
        using var release = new SpaceRelease([_folder.Path], filesMax: 2);
        using var table = Make("1.sst", 9 * Megabyte);
        Link(_folder.Combine("1.sst"), _folder.Combine("copy.sst"));
        release.Poll();
        File.Delete(_folder.Combine("copy.sst"));
        using var next = Make("2.sst", 9 * Megabyte);
        release.Poll();

        File.Delete(_folder.Combine("2.sst"));
        release.Poll();

        release.Step().Should().BeTrue();
    }

    [Fact]
    public void FilesBeyondTheLimit_AreNotHeld()
    {
        using var release = new SpaceRelease([_folder.Path], filesMax: 1);
        using var first = Make("1.wal", 9 * Megabyte);
        release.Poll();
        using var second = Make("2.wal", 9 * Megabyte);
        release.Poll();
        File.Delete(_folder.Combine("2.wal"));
        release.Poll();

        release.Step().Should().BeFalse();
    }

    /// <summary>
    /// A poll for large files lists all directories, which an idle member should not do twice a second.
    /// </summary>
    [Fact]
    public void UnchangedDirectories_NeedNoPoll()
    {
        using var release = new SpaceRelease([_folder.Path], filesMax: 10);
        Make("db/1.sst", 1).Dispose();
        var longAgo = DateTime.UtcNow.AddMinutes(-1);
        foreach (var directory in new[] { _folder.Path, _folder.Combine("db") })
            Directory.SetLastWriteTimeUtc(directory, longAgo);

        release.MayFindMore().Should().BeTrue("nothing is known yet");
        release.MayFindMore().Should().BeFalse();
        Make("db/2.sst", 1).Dispose();
        release.MayFindMore().Should().BeTrue();
        release.MayFindMore().Should().BeTrue("a file that was just made may grow");
    }

    [Theory]
    [InlineData(254, 0, true)]
    [InlineData(8, 17, false)]
    [InlineData(7, 7, false)]
    [InlineData(0, 44, false)]
    public void Options_AreToldByTheMountOfTheDevice(uint major, uint minor, bool discards)
    {
        string[] table =
        [
            "26 1 254:0 / / rw,relatime shared:1 - ext4 /dev/vda rw,discard,resv_strict",
            "31 26 8:17 / /with\\040space rw,discard - ext4 /dev/sdb1 rw",
            "40 26 0:44 / /tank rw shared:9 - zfs tank/data rw,xattr",
        ];

        MountFacts.Discards(table, major, minor).Should().Be(discards);
    }

    [Fact]
    public void Discards_AsFindmntSays()
    {
        using var findmnt = System.Diagnostics.Process.Start(
            new System.Diagnostics.ProcessStartInfo("findmnt", ["-n", "-o", "FS-OPTIONS", "-T", _folder.Path])
            {
                RedirectStandardOutput = true,
            }
        )!;
        var options = findmnt.StandardOutput.ReadToEnd().Trim().Split(',');

        MountFacts.Discards(_folder.Path).Should().Be(options.Contains("discard"));
    }

    private SafeFileHandle Make(string name, long length)
    {
        var path = _folder.Combine(name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        var file = File.OpenHandle(
            path,
            FileMode.CreateNew,
            FileAccess.ReadWrite,
            FileShare.ReadWrite | FileShare.Delete
        );
        RandomAccess.SetLength(file, length);
        return file;
    }

    /// <summary>Returns a descriptor that follows the file beyond its removal, but does not hold it open.</summary>
    private SafeFileHandle Locate(string name)
    {
        const int OpenPath = 0x200000;
        return new SafeFileHandle(Libc.Open(_folder.Combine(name), OpenPath, 0), ownsHandle: true);
    }

    private static long LengthOf(SafeFileHandle located)
    {
        using var file = File.OpenHandle($"/proc/self/fd/{located.DangerousGetHandle()}");
        return RandomAccess.GetLength(file);
    }

    private static void Link(string from, string to)
    {
        using var link = System.Diagnostics.Process.Start("ln", [from, to]);
        link.WaitForExit();
        link.ExitCode.Should().Be(0);
    }
}
