using System.Diagnostics;
using System.Globalization;
using System.Text;
using KvStore.Load;

namespace KvStore.Benchmarks;

/// <summary>The page of a <see cref="TailsRun"/>.</summary>
internal sealed class TailsReport(
    BenchmarkOptions options,
    LoadResult full,
    LoadResult half,
    TailRecorder recorder,
    long began
)
{
    private const int PausesShown = 10;

    /// <summary>
    /// The aim is to have none. But half of the full load keeps two cores nine tenths busy, because fewer puts share
    /// each sync and message. Profiles show three causes: the leader's collector compacts its heap and stops all
    /// threads; a compaction runs on all members at once; a snapshot keeps a member and its client busy, and RocksDB
    /// first writes its memtable.
    /// </summary>
    private static readonly TimeSpan LongPause = TimeSpan.FromMilliseconds(20);

    private readonly StringBuilder _text = new();

    public StringBuilder Text(
        IReadOnlyList<(Burden Burden, TimeSpan Took, long Bytes)> done,
        SlowSyncs syncs,
        MemoryPeaks memory
    )
    {
        Line($"# Benchmarks of the slowest calls\n");
        Line(
            $"`./build.sh bench {options.Command}` wrote this page. Three members with mutual TLS and the clients share the machine and its disk.\n"
        );
        Line($"- {ProductionRows.Clients} clients put values of 256 B to 10,000 keys, through all members.");
        Line(
            $"- The full load was {full.PerSecond:n0} puts a second. The measured load is half of that: {half.PerSecond:n0} a second were answered, and {half.Failures.Values.Sum():n0} calls failed."
        );
        Line($"- The time of a put counts from when it was due, so it includes waiting for the client's previous put.");
        Line(
            $"- Every {(options.TailsDuration / TailsRun.Parts).TotalSeconds:0.#} s, all old versions are compacted. After every second compaction, a client reads a snapshot as fast as it can."
        );
        foreach (var kind in done.GroupBy(static work => work.Burden))
            Line(
                $"- {kind.Key}s: {kind.Count()}, of {kind.Average(static work => work.Took.TotalSeconds):0.#} s{Size(kind.Average(static work => work.Bytes))} on average."
            );
        Line(
            $"- The members synced their logs {syncs.All:n0} times; {syncs.Over16Ms:n0} of these syncs took more than 16 ms."
        );
        Line(
            $"- The largest member had at most {memory.OwnPeak:n0} MB of anonymous memory, and {memory.ResidentPeak:n0} MB resident.\n"
        );
        Line($"Measured on:\n");
        foreach (var line in Machine.Lines())
            Line($"- {line}");
        Latencies();
        Pauses();
        return _text.AppendLine();
    }

    private static string Size(double bytes) =>
        bytes > 0 ? string.Create(CultureInfo.InvariantCulture, $" and {bytes / 1e6:n0} MB") : "";

    private static string Name(Burden burden) =>
        burden switch
        {
            Burden.Compaction => "a compaction",
            Burden.Snapshot => "a snapshot",
            _ => "no other work",
        };

    private void Latencies()
    {
        Line($"\n## Time of a put\n");
        Line($"| Puts | number | median ms | p99 ms | p99.9 ms | longest ms |\n|---|--:|--:|--:|--:|--:|");
        Latency("**all**", half.Latency);
        foreach (var burden in Enum.GetValues<Burden>())
            Latency($"beside {Name(burden)}", recorder.Beside(burden));
    }

    private void Latency(string name, LatencySummary times)
    {
        double Ms(double percent) => times.Micros(percent) / 1000;
        Line($"| {name} | {times.Count:n0} | {Ms(50):f1} | {Ms(99):f1} | {Ms(99.9):f1} | {Ms(100):f1} |");
    }

    private void Pauses()
    {
        var pauses = recorder.Pauses;
        Line($"\n## Pauses\n");
        Line($"A pause is a time in which no put at all is answered.");
        Line(
            $"There were {pauses.Count:n0} pauses over {TailRecorder.PauseMin.TotalMilliseconds} ms, and **{pauses.Count(static pause => pause.Length > LongPause):n0} over {LongPause.TotalMilliseconds} ms**."
        );
        if (pauses.Count == 0)
            return;
        Line(
            $"\n| The longest, ms | of this, the clients' garbage collector | at second | beside |\n|--:|--:|--:|---|"
        );
        foreach (var (at, length, ofGenerator, burden) in pauses.Take(PausesShown))
            Line(
                $"| {length.TotalMilliseconds:f1} | {ofGenerator.TotalMilliseconds:f1} | {Stopwatch.GetElapsedTime(began, at).TotalSeconds:f3} | {Name(burden)} |"
            );
    }

    private void Line(FormattableString line) => _text.AppendLine(FormattableString.Invariant(line));
}
