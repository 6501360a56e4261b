namespace KvStore.RocksDb.Tests;

public sealed class RocksLibraryTests
{
    [Fact]
    public void LoadedName_IsTheBundledOne() => RocksLibrary.LoadedName.Should().Be(RocksLibrary.Bundled);

    [Fact]
    public void Candidates_Linux_HoldWhatDistributionsShip()
    {
        var names = RocksLibrary.Candidates(macOs: false).ToList();
        foreach (
            var shipped in new[]
            {
                "librocksdb.so",
                "librocksdb.so.9.10",
                "librocksdb.so.9",
                "librocksdb.so.10.2",
                "librocksdb.so.10",
            }
        )
            names.Should().Contain(shipped);
        names.Should().NotContain("librocksdb.so.9.3", "it lacks options and functions that the store uses");
        names.Distinct().Should().HaveCount(names.Count);
    }

    [Fact]
    public void Candidates_MacOs_PutTheVersionBeforeTheSuffix()
    {
        var names = RocksLibrary.Candidates(macOs: true).ToList();
        names[0].Should().Be("librocksdb.dylib");
        names.Should().Contain("librocksdb.9.10.dylib");
        names.Should().Contain("librocksdb.10.dylib");
    }
}
