using System.Globalization;
using System.Runtime.InteropServices;

namespace KvStore.Benchmarks;

/// <summary>Describes the machine that ran the benchmarks.</summary>
internal static class Machine
{
    /// <summary>Processor, memory, system, runtime and the disk of the servers' data, a line each.</summary>
    public static IEnumerable<string> Lines()
    {
        var disk = new DriveInfo(Path.GetTempPath());
        yield return string.Create(
            CultureInfo.InvariantCulture,
            $"machine: {Environment.ProcessorCount} cores, {Processor()}, {GC.GetGCMemoryInfo().TotalAvailableMemoryBytes >> 30} GiB"
        );
        yield return $"system: {RuntimeInformation.OSDescription}, {RuntimeInformation.FrameworkDescription}";
        yield return VolumeModel.OfMembers is { } volume
            ? $"disk: a modelled volume for each member: {volume}"
            : string.Create(
                CultureInfo.InvariantCulture,
                $"disk: {disk.DriveFormat}, {disk.AvailableFreeSpace >> 30} GiB free"
            );
        if (!MayLockMemory())
            yield return "page cache: the stores are not locked in it, because that needs the capability IPC_LOCK";
    }

    /// <summary>The memory that programs can still take, with the cache that the system would give up.</summary>
    public static long AvailableMemoryBytes()
    {
        const string Field = "MemAvailable:";
        var line = File.ReadLines("/proc/meminfo").First(text => text.StartsWith(Field, StringComparison.Ordinal));
        return 1024 * long.Parse(line[Field.Length..^"kB".Length], CultureInfo.InvariantCulture);
    }

    /// <summary>
    /// How long the host has kept this virtual machine's processors waiting (`steal` in /proc/stat, in ticks of 10 ms).
    /// </summary>
    public static TimeSpan StolenTime()
    {
        var fields = File.ReadLines("/proc/stat").First().Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return TimeSpan.FromMilliseconds(10 * long.Parse(fields[8], CultureInfo.InvariantCulture));
    }

    /// <summary>Root has this capability, except in most containers.</summary>
    private static bool MayLockMemory()
    {
        const string Field = "CapEff:";
        const ulong IpcLock = 1 << 14;
        var line = File.ReadLines("/proc/self/status").First(text => text.StartsWith(Field, StringComparison.Ordinal));
        var capabilities = ulong.Parse(line[Field.Length..], NumberStyles.HexNumber, CultureInfo.InvariantCulture);
        return (capabilities & IpcLock) != 0;
    }

    private static string Processor()
    {
        var line = File.Exists("/proc/cpuinfo")
            ? File.ReadLines("/proc/cpuinfo")
                .FirstOrDefault(text => text.StartsWith("model name", StringComparison.Ordinal))
            : null;
        return line is null ? "unknown processor" : line[(line.IndexOf(':', StringComparison.Ordinal) + 2)..];
    }
}
