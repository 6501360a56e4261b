using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.Simulation;

namespace KvStore.Node.Tests;

public sealed class IdentityFileTests
{
    private static readonly Introduction _before = new() { Member = 1, Directory = 2 };
    private static readonly Introduction _after = new(_before)
    {
        History = 3,
        Others =
        {
            new Acquaintance { Member = 4, Directory = 5 },
        },
    };

    [Fact]
    public void Write_LossOfPowerAtAnyCall_LeavesTheOldOrTheNewFile()
    {
        var isWritten = false;
        for (var nth = 1; !isWritten; nth++)
        {
            var (disk, file) = Written();
            disk.FaultOnce(nth, DiskFault.CrashBefore);
            isWritten = Record.Exception(() => file.Write(_after)) is null;
            disk.Kill();
            disk.Faults = static (_, _) => DiskFault.None;
            disk.LosePower(isWritten ? PowerLoss.LoseAll : PowerLoss.KeepSome);
            file.Read().Should().BeOneOf(_after, isWritten ? _after : _before);
        }
    }

    [Fact]
    public void Read_AnyByteDamaged_IsRefused()
    {
        var (disk, file) = Written();
        for (var offset = 0; offset < disk.ReadAll(file.Path).Length; offset++)
        {
            disk.Rot(file.Path, offset, 0);
            Invoking(file.Read)
                .Should()
                .ThrowExactly<StorageException>()
                .WithMessage("data/member/identity: the file is damaged*");
            disk.MendRot();
        }
    }

    [Fact]
    public void Read_FenceOfAnOlderRelease_GetsItsKind()
    {
        static FenceKind KindOf(Fence fence, bool isFounded)
        {
            var file = Written().File;
            file.Write(new Introduction(_before) { Fence = fence, IsFounded = isFounded });
            return file.Read()!.Fence.Kind;
        }

        KindOf(new Fence { IsRemoved = true }, isFounded: true).Should().Be(FenceKind.Removed);
        KindOf(new Fence { Name = "m2" }, isFounded: true).Should().Be(FenceKind.OtherOwner);
        KindOf(new Fence { Objectors = { "http://m2:2380" } }, isFounded: false).Should().Be(FenceKind.DataIsGone);
        KindOf(new Fence { LogEnd = 9 }, isFounded: true).Should().Be(FenceKind.WrongLog);
        KindOf(new Fence(), isFounded: true).Should().Be(FenceKind.BegunAgain);
        KindOf(new Fence(), isFounded: false).Should().Be(FenceKind.WrongLog);
    }

    private static (SimulatedDisk Disk, IdentityFile File) Written()
    {
        var disk = new SimulatedDisk(new Prng(1));
        var options = new NodeOptions { DataDirectory = "data" };
        disk.CreateDirectory("data");
        disk.CreateDirectory(options.MemberDirectory);
        disk.SyncDirectory("data");
        disk.SyncDirectory("/");
        var file = new IdentityFile(disk, options);
        file.Read().Should().BeNull();
        file.Write(_before);
        return (disk, file);
    }
}
