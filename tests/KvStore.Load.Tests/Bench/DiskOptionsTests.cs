using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

public sealed class DiskOptionsTests
{
    [Theory]
    [InlineData("--etcd e", "ours e")]
    [InlineData("--earlier old", "ours old")]
    [InlineData("--earlier old --etcd e", "ours e old")]
    [InlineData("--alone", "ours")]
    public void Servers_AreOursAndThoseNamed(string line, string programs)
    {
        var servers = DiskOptions.Parse("ours", line.Split(' ')).Servers;

        servers.Sides.Select(servers.ProgramOf).Should().Equal(programs.Split(' '));
    }

    [Fact]
    public void VolumeOptions_AreTakenOutOfTheLine()
    {
        var (model, others) = VolumeModel.Parse(["top", "--volume-iops", "500", "--rounds", "2", "--volume", "xfs"]);

        model.Should().Be(new VolumeModel { FileSystem = "xfs", Iops = 500 });
        others.Should().Equal("top", "--rounds", "2");
        VolumeModel.Parse(others).Model.Should().BeNull();
    }

    [Theory]
    [InlineData("--volume", "--volume needs a value")]
    [InlineData("--volume zfs", "--volume needs ext4 or xfs, not 'zfs'")]
    [InlineData("--members 0", "--members needs a whole number from 1 to 9, not '0'")]
    [InlineData("--member 1", "unknown argument --member; known: *")]
    public void WrongOption_IsRefused(string line, string message) =>
        Invoking(() => DiskOptions.Parse("ours", VolumeModel.Parse(line.Split(' ')).Others))
            .Should()
            .Throw<ArgumentException>()
            .WithMessage(message);
}
