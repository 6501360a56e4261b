using System.Globalization;
using KvStore.Testing;

namespace KvStore.Platform.Linux.Tests;

/// <summary>Only a read waits for a page. So the bytes that a loading reads show what it has waited for.</summary>
public sealed class PageCacheTests : IDisposable
{
    private const int FileBytes = 512 << 10;

    private readonly TestFolder _folder = new();
    private readonly string _path;

    public PageCacheTests()
    {
        _path = _folder.Combine("table");
        using var file = File.Create(_path);
        file.Write(new byte[FileBytes]);
        file.Flush(flushToDisk: true);
    }

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void Piece_WhoseLastPageIsCached_IsAwaitedWhole()
    {
        PageCache.Evict(_path);
        var before = PageCache.ReadsOfThread();
        using (var file = File.OpenHandle(_path, options: FileOptions.RandomAccess))
            RandomAccess.Read(file, new byte[1], FileBytes - 1);
        var fetchedBytes = (PageCache.ReadsOfThread().Blocks - before.Blocks) * 512;
        Assert.SkipUnless(fetchedBytes is > 0 and < FileBytes / 2, "this file system caches no single pages");

        BytesThatLoadingReads().Should().BeGreaterThanOrEqualTo(FileBytes);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Piece_WithoutGaps_IsNotRead(bool isEvicted)
    {
        if (isEvicted)
            PageCache.Evict(_path);

        BytesThatLoadingReads().Should().BeLessThan(FileBytes / 2);
    }

    [Fact]
    public void EachPiece_OfAColdFile_IsAwaited()
    {
        const int Pieces = 32;
        using (var file = File.Create(_path))
        {
            file.Write(new byte[Pieces * FileBytes]);
            file.Flush(flushToDisk: true);
        }

        PageCache.Evict(_path);
        var readsBefore = CounterOfThread("syscr:");

        PageCache.Load(_path, Pieces * FileBytes, CancellationToken.None);

        CounterOfThread("syscr:").Should().BeGreaterThanOrEqualTo(readsBefore + Pieces);
    }

    private static long CounterOfThread(string label)
    {
        const string Counters = "/proc/thread-self/io";
        Assert.SkipUnless(File.Exists(Counters), "this system counts no reads");
        var line = File.ReadLines(Counters).First(line => line.StartsWith(label, StringComparison.Ordinal));
        return long.Parse(line[label.Length..], CultureInfo.InvariantCulture);
    }

    private long BytesThatLoadingReads()
    {
        var before = CounterOfThread("rchar:");
        PageCache.Load(_path, FileBytes, CancellationToken.None);
        return CounterOfThread("rchar:") - before;
    }
}
