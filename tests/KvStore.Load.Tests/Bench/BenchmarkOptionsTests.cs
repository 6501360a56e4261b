using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

public sealed class BenchmarkOptionsTests
{
    [Fact]
    public void Run_WithoutAnOutputFile_LeavesThePublishedPageAlone() =>
        BenchmarkOptions.Parse(["--etcd", "etcd"]).OutputPath.Should().EndWith(".cache/benchmarks.md");
}
