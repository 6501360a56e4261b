using System.Diagnostics;
using System.Globalization;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Runs the steps of the large-store test in a folder, and prints a table row for each: its duration, the peak memory
/// of kvctl and of the member, and the size of the folder afterwards. A step that fails is recorded, and the next one
/// still runs.
/// </summary>
internal sealed class MeasuredSteps(string folder, Func<int?> memberProcess, ITestOutputHelper output)
{
    /// <summary>
    /// The most memory that kvctl may use, however large the store is. A restore needs the most, for RocksDB's buffers.
    /// </summary>
    private const long CtlBytesMax = 512 << 20;

    private const string Head =
        "| Step | Seconds | kvctl, MiB | Member, MiB | Disk, GB | Result |\n|---|--:|--:|--:|--:|---|";

    private static readonly TimeSpan _sampleInterval = TimeSpan.FromMilliseconds(20);

    private bool _hasHead;

    public List<string> Failures { get; } = [];

    /// <summary>The process ID of the running kvctl, or null if none is running.</summary>
    public int? CtlProcess { get; set; }

    /// <summary>Returns whether the step did its work, even if it took too much memory.</summary>
    public async Task<bool> RunAsync(string name, Func<Task> step, long ctlBytesMax = CtlBytesMax)
    {
        var clock = Stopwatch.StartNew();
        var work = Task.Run(step);
        var ctlBytes = 0L;
        var memberBytes = 0L;
        await Until.TrueAsync(SampleUntilDone, Timeout.InfiniteTimeSpan, _sampleInterval);
        var seconds = clock.Elapsed.TotalSeconds;
        string? failure = null;
        if (!work.IsCompletedSuccessfully)
            failure = work.Exception?.GetBaseException().Message ?? "canceled";
        else if (ctlBytes > ctlBytesMax)
            failure = $"kvctl used more than {ctlBytesMax >> 20} MiB";
        if (failure is not null)
            Failures.Add($"{name}: {failure}");
        var result = failure is null ? "ok" : "FAILED: " + failure.ReplaceLineEndings(" ");
        Print(
            string.Create(
                CultureInfo.InvariantCulture,
                $"| {name} | {seconds:f1} | {ctlBytes >> 20} | {memberBytes >> 20} | {BytesIn(folder) / 1e9:f2} | {result} |"
            )
        );
        return work.IsCompletedSuccessfully;

        bool SampleUntilDone()
        {
            ctlBytes = Math.Max(ctlBytes, StatusBytes(CtlProcess, "VmHWM:"));
            memberBytes = Math.Max(memberBytes, StatusBytes(memberProcess(), "VmRSS:"));
            return work.IsCompleted;
        }
    }

    public void Skip(string name, string reason) => Print($"| {name} | | | | | skipped: {reason} |");

    /// <summary>Returns a directory's size. Files that a running member deletes during the count are skipped.</summary>
    public static long BytesIn(string path)
    {
        try
        {
            var directory = new DirectoryInfo(path);
            return directory.EnumerateFiles().Sum(static file => file.Exists ? file.Length : 0)
                + directory.EnumerateDirectories().Sum(static inner => BytesIn(inner.FullName));
        }
        catch (DirectoryNotFoundException)
        {
            return 0;
        }
    }

    private void Print(string row)
    {
        output.WriteLine(_hasHead ? row : $"{Head}\n{row}");
        _hasHead = true;
    }

    private static long StatusBytes(int? process, string field)
    {
        try
        {
            var lines = process is null ? [] : File.ReadAllLines($"/proc/{process}/status");
            var line = Array.Find(lines, line => line.StartsWith(field, StringComparison.Ordinal));
            return line is null ? 0 : 1024 * long.Parse(line[field.Length..^2], CultureInfo.InvariantCulture);
        }
        catch (IOException)
        {
            // The process has ended.
            return 0;
        }
    }
}
