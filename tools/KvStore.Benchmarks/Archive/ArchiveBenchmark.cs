using System.Diagnostics;
using System.Globalization;
using KvStore.Load;
using KvStore.Testing;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>
/// What an encrypted archive of files costs a cluster, how much space it takes, and what a restore takes. It prints
/// tables.
/// </summary>
internal sealed class ArchiveBenchmark(string server) : IDisposable
{
    /// <summary>
    /// The sides take many short turns, because the machine's speed changes by more than the difference between them.
    /// </summary>
    private const int Turns = 8;

    private readonly TestFolder _folder = new();

    private string KeyFile => _folder.Combine("key");

    public static async Task<int> RunAsync(string server, string[] parts)
    {
        using var run = new ArchiveBenchmark(server);
        await File.WriteAllTextAsync(run.KeyFile, new string('1', 64));
        foreach (var part in parts is [] ? ["cost", "space", "restore-1", "restore-10"] : parts)
        {
            await (
                part switch
                {
                    "cost" => run.CostAsync(),
                    "space" => run.SpaceAsync(),
                    "restore-1" => run.RestoreAsync(gigabytes: 1),
                    "restore-10" => run.RestoreAsync(gigabytes: 10),
                    _ => throw new ArgumentException(
                        "the parts of `bench archive` are cost, space, restore-1 and restore-10"
                    ),
                }
            );
        }

        return 0;
    }

    public void Dispose() => _folder.Dispose();

    private string[] Flags(string name) =>
        ["--archive-url", "file://" + _folder.Combine(name), "--archive-key-file", KeyFile];

    private async Task CostAsync()
    {
        using var off = await MeasuredCluster.StartAsync(server, members: 3);
        using var on = await MeasuredCluster.StartAsync(server, members: 3, further: Flags("cost"));
        Console.WriteLine("| Load | Figure | without | with | with / without |\n|---|---|--:|--:|--:|");
        await CompareAsync("2,000 puts a second", [off, on], clients: 100, rate: 2000);
        await CompareAsync("1,000 clients at full speed", [off, on], clients: 1000, rate: null);
        var peaks = Array.ConvertAll(new[] { off, on }, static side =>
            side.Processes.Max(static process => UseOf(process)!.Value.Megabytes)
        );
        Console.WriteLine(
            Invariant(
                $"| both | largest memory of a member, MB | {peaks[0]:N0} | {peaks[1]:N0} | {peaks[1] / peaks[0]:0.00} |\n"
            )
        );
        if (
            Directory
                .GetFiles(_folder.Combine("cost"), "*", SearchOption.AllDirectories)
                .Count(static path => path.Contains("/bases/", StringComparison.Ordinal)) != 1
        )
            throw new InvalidOperationException("the archive has a gap or no base, so it has not done all of its work");
    }

    private static async Task CompareAsync(string name, MeasuredCluster[] sides, int clients, double? rate)
    {
        List<double[]>[] turns =
        [
            [],
            [],
        ];
        // Off, on, on, off: neither side is always the first. The first two turns only warm up.
        for (var turn = -2; turn < 2 * Turns; turn++)
        {
            var side = (turn + 5) / 2 % 2;
            using var channels = new Channels(sides[side], connections: 30, members: 3);
            var meter = new CpuMeter(sides[side]);
            var plan = new LoadPlan
            {
                Channels = channels.All,
                Clients = clients,
                RatePerSecond = rate,
                FinishesCalls = true,
                OnMeasuring = meter.Note,
                WarmUp = TimeSpan.FromSeconds(0.5),
                Duration = TimeSpan.FromSeconds(2.5),
            };
            var result = await new LoadRun(new PutWorkload(new KeySpace(), ClusterLoad.Options), plan).RunAsync(
                CancellationToken.None
            );
            if (result.Failures.Count > 0)
                throw new InvalidOperationException($"calls failed: {string.Join("; ", result.Failures.Keys)}");
            if (turn >= 0)
                turns[side].Add([result.PerSecond, result.Latency.Micros(99) / 1000, meter.MicrosFor(result.Done)]);
        }

        string[] figures = ["puts a second", "p99, ms", "processor µs a put"];
        for (var figure = rate is null ? 0 : 1; figure < figures.Length; figure++)
        {
            var medians = Array.ConvertAll(turns, side =>
                side.Select(turn => turn[figure]).Order().Skip((Turns - 1) / 2).Take(2).Average()
            );
            Console.WriteLine(
                Invariant(
                    $"| {name} | {figures[figure]} | {medians[0]:N1} | {medians[1]:N1} | {medians[1] / medians[0]:0.00} |"
                )
            );
        }
    }

    private async Task SpaceAsync()
    {
        var keys = new KeySpace { Count = 1_000_000 };
        using var cluster = await MeasuredCluster.StartAsync(server, members: 1, further: Flags("space"));
        await cluster.FillAsync(keys);
        await cluster.RestartAsync();
        var segments = new DirectoryInfo(
            Directory.GetDirectories(_folder.Combine("space")).Single() + "/changes"
        ).GetFiles();
        Console.WriteLine(
            Invariant(
                $"A million puts of {keys.ValueBytes} B: {segments.Sum(static file => file.Length) / 1e6:N0} MB in {segments.Length} segments.\n"
            )
        );
    }

    private async Task RestoreAsync(int gigabytes)
    {
        using var work = new TestFolder();
        var url = "file://" + work.Combine("archive");
        MadeArchive.Write(url, await File.ReadAllTextAsync(KeyFile), gigabytes * 1_000_000_000L);
        var started = Stopwatch.GetTimestamp();
        using var restore = ChildProcess.Start(
            Checkout.Ctl,
            ["archive", "restore", url, "--archive-key-file", KeyFile, "--data-dir", work.Combine("data")]
        );
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
        var megabytes = 0.0;
        var seconds = 0.0;
        while (!restore.HasExited && await poll.WaitForNextTickAsync())
            (megabytes, seconds) = UseOf(restore.Id) ?? (megabytes, seconds);
        if (restore.ExitCode != 0)
            throw new InvalidOperationException(restore.Errors);
        Console.WriteLine(
            Invariant(
                $"Restore of {gigabytes} GB: {Stopwatch.GetElapsedTime(started).TotalSeconds:0.0} s, {seconds:0.0} s of CPU time, {megabytes:N0} MB of memory.\n"
            )
        );
    }

    /// <summary>The peak of memory and the CPU time so far. Null if the process is ending.</summary>
    private static (double Megabytes, double Seconds)? UseOf(int process)
    {
        try
        {
            var stat = File.ReadAllText(Invariant($"/proc/{process}/stat")).Split(' ');
            var peak = File.ReadLines(Invariant($"/proc/{process}/status"))
                .FirstOrDefault(static line => line.StartsWith("VmHWM:", StringComparison.Ordinal));
            return peak is null ? null : (Number(peak[6..^2]) / 1024, (Number(stat[13]) + Number(stat[14])) / 100);
        }
        catch (IOException)
        {
            return null;
        }

        static double Number(string text) => double.Parse(text, CultureInfo.InvariantCulture);
    }
}
