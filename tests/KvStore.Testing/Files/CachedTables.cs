using System.Globalization;

namespace KvStore.Testing;

/// <summary>What the page cache has of the table files below a directory.</summary>
public static class CachedTables
{
    /// <summary>Makes the files as cold as after a reboot. Skips the test where that fails, as on a tmpfs.</summary>
    public static async Task EvictAsync(string directory)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/fincore"), "fincore is not installed");
        await RequestEvictionAsync(directory).ConfigureAwait(false);
        var share = await CachedShareAsync(directory).ConfigureAwait(false);
        Assert.SkipWhen(share > 0.1, "this file system keeps its files in memory");
    }

    /// <summary>Asks the system to evict the files, and does not check the result.</summary>
    public static async Task RequestEvictionAsync(string directory)
    {
        foreach (var file in FilesIn(directory))
            await ChildProcess.RunAsync("dd", [$"if={file}", "iflag=nocache", "count=0"]).ConfigureAwait(false);
    }

    /// <summary>The cached bytes for each byte of the files. Whole pages count, so it can exceed 1.</summary>
    public static async Task<double> CachedShareAsync(string directory)
    {
        var files = FilesIn(directory);
        var result = await ChildProcess
            .RunAsync("fincore", ["--bytes", "--noheadings", "--output=RES", .. files])
            .ConfigureAwait(false);
        var lines = result.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        var cachedBytes = lines.Sum(static line => double.Parse(line, CultureInfo.InvariantCulture));
        return cachedBytes / files.Sum(static file => new FileInfo(file).Length);
    }

    public static string[] FilesIn(string directory) =>
        Directory.GetFiles(directory, "*.sst", SearchOption.AllDirectories);
}
