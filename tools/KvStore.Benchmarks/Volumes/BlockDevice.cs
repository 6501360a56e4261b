using System.Globalization;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>The device under a folder, and the kernel's counts for it. Thread-safe.</summary>
internal sealed class BlockDevice(string folder, string statPath)
{
    public string Folder => folder;

    /// <summary>False for a file system without a device of its own, such as tmpfs or an overlay.</summary>
    public bool HasCounts { get; } = File.Exists(statPath);

    public static async Task<BlockDevice> OfAsync(string folder)
    {
        var number = await ChildProcess.RunAsync("findmnt", ["-fno", "MAJ:MIN", "--target", folder]);
        return new BlockDevice(folder, $"/sys/dev/block/{number.Output.Trim()}/stat");
    }

    public DiskTraffic Traffic() => HasCounts ? DiskTraffic.Parse(File.ReadAllText(statPath)) : default;

    /// <summary>Writes all that the file system has cached to the device.</summary>
    public Task SyncAsync() => ChildProcess.RunAsync("sync", ["--file-system", folder], limit: Timeouts.Longest);
}

/// <summary>What a device has done for all programs.</summary>
internal readonly record struct DiskTraffic(long WrittenBytes, long DiscardedBytes)
{
    private const int SectorBytes = 512;

    /// <summary>Reads the fields 7 and 14 of a device's file `stat`, which count sectors.</summary>
    public static DiskTraffic Parse(string stat)
    {
        var fields = stat.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        long Bytes(int field) => SectorBytes * long.Parse(fields[field - 1], CultureInfo.InvariantCulture);
        return new DiskTraffic(Bytes(7), Bytes(14));
    }

    public DiskTraffic Since(DiskTraffic earlier) =>
        new(WrittenBytes - earlier.WrittenBytes, DiscardedBytes - earlier.DiscardedBytes);
}
