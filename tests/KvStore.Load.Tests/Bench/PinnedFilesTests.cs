using System.Globalization;
using System.Text.RegularExpressions;
using KvStore.Benchmarks;
using KvStore.Testing;

namespace KvStore.Load.Tests;

public sealed class PinnedFilesTests : IDisposable
{
    private static readonly int _pageKilobytes = Environment.SystemPageSize / 1024;

    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("db")]
    [InlineData("000012.sst")]
    public async Task FileOfAStore_IsLockedWhileItGrows_UntilItIsDeleted(string name)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "the benchmarks need Linux");
        var path = _folder.Combine(name);
        using var pinned = new PinnedFiles(_folder.Path);
        // As etcd does, the writer holds an exclusive flock.
        using var file = File.OpenHandle(path, FileMode.CreateNew, FileAccess.Write, FileShare.None);

        RandomAccess.SetLength(file, _pageKilobytes * 1024);
        await Until.TrueAsync(() => LockedKilobytes(path) == _pageKilobytes);
        RandomAccess.SetLength(file, 2 * _pageKilobytes * 1024);
        await Until.TrueAsync(() => LockedKilobytes(path) == 2 * _pageKilobytes);
        File.Delete(path);
        await Until.TrueAsync(() => LockedKilobytes(path) == 0);
    }

    private static int LockedKilobytes(string path)
    {
        var mappings = File.ReadAllText("/proc/self/smaps");
        var sizes = Regex.Matches(mappings, Regex.Escape(path) + @".*?Locked: +(\d+)", RegexOptions.Singleline);
        return sizes.Sum(static size => int.Parse(size.Groups[1].Value, CultureInfo.InvariantCulture));
    }
}
