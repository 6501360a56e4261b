using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

public sealed class BenchmarkOptionsTests
{
    [Fact]
    public void Run_WithTheFetchedEtcd_LeavesThePublishedPageAlone() =>
        BenchmarkOptions.Parse([]).OutputPath.Should().EndWith(".cache/benchmarks.md");
}
