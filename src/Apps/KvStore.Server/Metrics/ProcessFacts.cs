using System.Diagnostics;
using System.Globalization;
using KvStore.Api;

namespace KvStore.Server;

internal static class ProcessFacts
{
    private static readonly Lazy<double> _startSeconds = new(ReadStartSeconds, LazyThreadSafetyMode.PublicationOnly);

    public static double OpenDescriptors =>
        Directory.Exists("/proc/self/fd") ? Directory.EnumerateFileSystemEntries("/proc/self/fd").Count() : 0;

    /// <summary>The soft limit of open files. Zero: unknown or unlimited.</summary>
    public static double DescriptorLimit => SoftLimit("Max open files") ?? 0;

    public static void WriteTo(PrometheusText text)
    {
        // The class Process would read a file for each thread.
        var pages = Rows("/proc/self/statm", title: "") is [var row] ? row : [];
        text.Only(MetricTable.ProcessResidentMemoryBytes, BytesOfPages(pages.ElementAtOrDefault(1)));
        text.Only(MetricTable.ProcessVirtualMemoryBytes, BytesOfPages(pages.ElementAtOrDefault(0)));
        // As in etcd, "unlimited" is shown as the largest 64-bit number.
        text.Only(MetricTable.ProcessVirtualMemoryMaxBytes, SoftLimit("Max address space") ?? ulong.MaxValue);
        var traffic = Rows("/proc/self/net/netstat", "IpExt:");
        text.Only(MetricTable.ProcessNetworkReceiveBytesTotal, Column(traffic, "InOctets"));
        text.Only(MetricTable.ProcessNetworkTransmitBytesTotal, Column(traffic, "OutOctets"));
        text.Only(MetricTable.ProcessCpuSecondsTotal, Environment.CpuUsage.TotalTime.TotalSeconds);
        text.Only(MetricTable.ProcessStartTimeSeconds, _startSeconds.Value);
        var used = OpenDescriptors;
        var limit = DescriptorLimit;
        text.Only(MetricTable.ProcessOpenFds, used);
        text.Only(MetricTable.ProcessMaxFds, limit);
        text.Only(MetricTable.OsFdUsed, used);
        text.Only(MetricTable.OsFdLimit, limit);
    }

    private static double ReadStartSeconds()
    {
        using var process = Process.GetCurrentProcess();
        return new DateTimeOffset(process.StartTime).ToUnixTimeMilliseconds() / 1000.0;
    }

    private static double BytesOfPages(string? count) => (Number(count) ?? 0) * Environment.SystemPageSize;

    /// <summary>Null: unknown or unlimited.</summary>
    private static double? SoftLimit(string name) =>
        Rows("/proc/self/limits", name) is [[var soft, ..], ..] ? Number(soft) : null;

    /// <summary>Looks up a value in a row of names and a row of values. Zero: unknown.</summary>
    private static double Column(string[][] rows, string name) =>
        rows is [var names, var values] ? Number(values.ElementAtOrDefault(Array.IndexOf(names, name))) ?? 0 : 0;

    /// <summary>
    /// The remaining words of each line that begins with the title. Empty if the file is missing or unreadable.
    /// </summary>
    private static string[][] Rows(string path, string title)
    {
        try
        {
            return
            [
                .. File.ReadLines(path)
                    .Where(line => line.StartsWith(title, StringComparison.Ordinal))
                    .Select(line => line[title.Length..].Split(' ', StringSplitOptions.RemoveEmptyEntries)),
            ];
        }
        catch (Exception hidden)
            when (hidden is FileNotFoundException or DirectoryNotFoundException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    private static double? Number(string? text) =>
        double.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;
}
