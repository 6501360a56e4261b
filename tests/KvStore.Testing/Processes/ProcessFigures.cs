using System.Globalization;

namespace KvStore.Testing;

/// <summary>The resource usage of a process, as the kernel reports it.</summary>
/// <param name="ResidentBytes">The resident set size.</param>
/// <param name="Processor">The user and system time of all threads since the process started.</param>
/// <param name="Descriptors">Open files and sockets.</param>
public readonly record struct ProcessFigures(long ResidentBytes, TimeSpan Processor, int Descriptors)
{
    /// <summary>USER_HZ, the unit of times in /proc. Linux has kept it at 100 for decades.</summary>
    private const double TicksPerSecond = 100;

    public static ProcessFigures Of(int process)
    {
        var folder = string.Create(CultureInfo.InvariantCulture, $"/proc/{process}");
        var status = File.ReadLines(folder + "/status")
            .First(line => line.StartsWith("VmRSS:", StringComparison.Ordinal));
        var kilobytes = long.Parse(
            status["VmRSS:".Length..].Replace("kB", "", StringComparison.Ordinal).Trim(),
            CultureInfo.InvariantCulture
        );
        // The process name, in parentheses, may contain spaces. User and system time are the 12th and 13th fields after
        // the name.
        var stat = File.ReadAllText(folder + "/stat");
        var words = stat[(stat.LastIndexOf(')') + 2)..].Split(' ');
        var ticks =
            long.Parse(words[11], CultureInfo.InvariantCulture) + long.Parse(words[12], CultureInfo.InvariantCulture);
        return new ProcessFigures(
            kilobytes * 1024,
            TimeSpan.FromSeconds(ticks / TicksPerSecond),
            Directory.GetFiles(folder + "/fd").Length
        );
    }

    /// <summary>
    /// The open-files limit of this process and its children. The runtime has raised it to the hard limit.
    /// </summary>
    public static int DescriptorLimit
    {
        get
        {
            const string Row = "Max open files";
            var row = File.ReadLines("/proc/self/limits").First(line => line.StartsWith(Row, StringComparison.Ordinal));
            var soft = row[Row.Length..].Split(' ', StringSplitOptions.RemoveEmptyEntries)[0];
            return int.TryParse(soft, NumberStyles.None, CultureInfo.InvariantCulture, out var limit)
                ? limit
                : int.MaxValue;
        }
    }
}
