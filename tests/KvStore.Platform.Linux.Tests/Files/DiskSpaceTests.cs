using KvStore.Testing;

namespace KvStore.Platform.Linux.Tests;

public sealed class DiskSpaceTests
{
    private const long Giga = 1_000_000_000;

    /// <summary>
    /// The transfer and block sizes are those of virtiofs, which Docker Desktop and Kata Containers use for volumes.
    /// </summary>
    [Fact]
    public void SpaceOf_TransfersLargerThanBlocks_CountsBlocks()
    {
        using var folder = new TestFolder();
        using var mount = FuseMount.TryMount(folder.Path, transferBytes: 1 << 20, blockBytes: 4096, blocks: 1000);
        Assert.SkipWhen(mount is null, "only root may mount a file system, and only with /dev/fuse");

        new OsFileSystem().SpaceOf(folder.Path).Should().Be(new DiskSpace(1000 * 4096, 250 * 4096));
    }

    [Fact]
    public void SpaceOf_MissingDirectory_IsAStorageFailure()
    {
        using var folder = new TestFolder();

        Invoking(() => new OsFileSystem().SpaceOf(folder.Combine("missing")))
            .Should()
            .ThrowExactly<StorageException>()
            .WithMessage("measure the disk of */missing: *");
    }

    [Fact]
    public void DriveInfo_IsUsedInOnePlace() =>
        Checkout
            .Sources("src")
            .Where(static file => File.ReadAllText(file).Contains("new DriveInfo(", StringComparison.Ordinal))
            .Select(Path.GetFileName)
            .Should()
            .Equal("OsFileSystem.cs");

    /// <summary>
    /// Two consumers, standing for the write-ahead log and the continuous backup's queue, take turns to claim all the
    /// space that SpareBytes allows. The disk has 100 GB.
    /// </summary>
    [Theory]
    [InlineData(40, 15)]
    [InlineData(20, 15)]
    [InlineData(16, 15)]
    [InlineData(14, 10)]
    [InlineData(8, 2)]
    public void SpareBytes_TakenByTwoUsers_PushTheDiskBelowNoThresholdOfTheKubelet(long freePercent, long leftPercent)
    {
        var held = new long[2];
        long Free() => (freePercent * Giga) - held.Sum();
        for (var turn = 0; turn < 20; turn++)
        {
            held[turn % 2] = new DiskSpace(100 * Giga, Free()).SpareBytes(held[turn % 2], 64 << 20, Giga / 10);
            Free().Should().BeGreaterThan(leftPercent * Giga);
        }

        held.Should().OnlyContain(static bytes => bytes > Giga / 4);
    }

    [Fact]
    public void SpareBytes_OfADiskOf100Gigabytes_HoldAMinuteOfABusyClustersWrites()
    {
        const long BytesPerMinute = 60 * 4_000_000;
        for (var free = Giga; free <= 20 * Giga; free += Giga / 100)
        {
            var spare = new DiskSpace(100 * Giga, free).SpareBytes(heldBytes: 0, 64 << 20, Giga / 10);
            spare.Should().BeGreaterThan(BytesPerMinute, "{0} bytes are free", free);
        }
    }

    [Fact]
    public void SpareBytes_LeaveTheMemberWhatItsOwnWorkNeeds() =>
        new DiskSpace(100 * Giga, 10 * Giga).SpareBytes(heldBytes: 0, 64 << 20, 5 * Giga).Should().Be(0);

    [Fact]
    public void SpareBytes_OfAnUnlimitedDisk_DoNotOverflow() =>
        DiskSpace.Unlimited.SpareBytes(Giga, 64 << 20, Giga).Should().BeGreaterThan(long.MaxValue / 4);
}
