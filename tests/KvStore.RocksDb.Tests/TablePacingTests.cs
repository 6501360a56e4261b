using KvStore.Platform;

namespace KvStore.RocksDb.Tests;

public sealed class TablePacingTests : IDisposable
{
    private const int Small = 256 << 10;
    private const int Large = 1 << 20;

    private readonly ScratchDirectory _scratch = new();
    private readonly TablePacing _pacing = new();

    public void Dispose() => _scratch.Dispose();

    /// <summary>Each row has how many of 128 syncs are quick, in each of several rounds.</summary>
    [Theory]
    [InlineData(new int[0], Large)]
    [InlineData(new[] { 0, 0 }, Large)]
    [InlineData(new[] { 31, 31 }, Large)]
    [InlineData(new[] { 32 }, Small)]
    [InlineData(new[] { 32, 8 }, Small)]
    [InlineData(new[] { 128, 7 }, Large)]
    [InlineData(new[] { 128, 7, 128 }, Small)]
    public void Pieces_AreSmall_WhileEnoughSyncsAreQuick(int[] quickSyncs, int expected)
    {
        Array.ForEach(quickSyncs, Sync);

        _pacing.PieceBytes.Should().Be(expected);
    }

    [Fact]
    public void OpenStore_FollowsThePacing_InBothDirections()
    {
        var directory = _scratch.NewPath();
        var options = new RocksStoreOptions { WriteBufferBytes = 64 << 10, Pacing = _pacing };
        using var store = RocksOrderedStore.Open(directory, options);

        Sync(quick: 128);
        OptionsAfterATable().Should().Contain([$"writable_file_max_buffer_size={Small}", "strict_bytes_per_sync=true"]);
        Sync(quick: 0);
        OptionsAfterATable().Should().Contain([$"writable_file_max_buffer_size={Large}", "strict_bytes_per_sync=true"]);

        IEnumerable<string> OptionsAfterATable()
        {
            var batch = new StoreBatch();
            batch.Put([1], new byte[128 << 10]);
            store.Write(batch);
            return LatestOptions(directory);
        }
    }

    [Fact]
    public void Merge_OfAQuietStore_FollowsThePacing()
    {
        var directory = _scratch.NewPath();
        using var store = RocksOrderedStore.Open(directory, new RocksStoreOptions { Pacing = _pacing });

        Sync(quick: 128);
        store.Merge();
        LatestOptions(directory).Should().Contain($"writable_file_max_buffer_size={Small}");
        Sync(quick: 0);
        store.Merge();
        LatestOptions(directory).Should().Contain($"writable_file_max_buffer_size={Large}");
    }

    [Fact]
    public void Merge_OnAFullDisk_WritesNoOptions()
    {
        var directory = _scratch.NewPath();
        var isFull = false;
        var options = new RocksStoreOptions { Pacing = _pacing, FreeBytes = _ => isFull ? 0 : long.MaxValue };
        using var store = RocksOrderedStore.Open(directory, options);
        Sync(quick: 128);
        isFull = true;

        var merge = store.Merge;

        merge.Should().Throw<StorageException>().Which.Failure.Should().Be(StorageFailure.NoSpace);
        LatestOptions(directory).Should().Contain($"writable_file_max_buffer_size={Large}");
    }

    private static IEnumerable<string> LatestOptions(string directory)
    {
        var latest = Directory.GetFiles(directory, "OPTIONS-*").Max(StringComparer.Ordinal)!;
        return File.ReadAllLines(latest).Select(static line => line.Trim());
    }

    private void Sync(int quick)
    {
        for (var sync = 0; sync < 128; sync++)
            _pacing.OnLogSynced(TimeSpan.FromMilliseconds(sync < quick ? 2 : 10));
    }
}
