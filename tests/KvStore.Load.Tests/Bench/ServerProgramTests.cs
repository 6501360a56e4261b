using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

public sealed class ServerProgramTests
{
    [Theory]
    [InlineData("etcd Version: 3.5.30\nGit SHA: x\n", true, false, "--experimental-watch-progress-notify-interval=5s")]
    [InlineData("etcd Version: 3.6.0-rc.1\n", true, false, "--watch-progress-notify-interval=5s")]
    [InlineData("etcd Version: 3.7.1\n", true, true, "--watch-progress-notify-interval=5s")]
    [InlineData("etcd Version: 3.7.1\nKvStore Version: 0.2.1\n", false, true, "--watch-progress-notify-interval=5s")]
    public void Program_IsKnownByItsVersion(string output, bool isEtcd, bool hasRangeStream, string progressFlag)
    {
        var program = ServerProgram.Parse("server", output);

        (program.IsEtcd, program.HasRangeStream).Should().Be((isEtcd, hasRangeStream));
        program.KubeadmFlags.Should().Equal("--snapshot-count=10000", progressFlag);
    }

    [Fact]
    public void OtherProgram_IsRefused() =>
        Invoking(static () => ServerProgram.Parse("etcdctl", "etcdctl version: 3.5.30\n"))
            .Should()
            .Throw<ArgumentException>()
            .WithMessage("etcdctl is neither etcd nor kvstore*");
}
