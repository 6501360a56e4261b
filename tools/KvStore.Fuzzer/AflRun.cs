using System.Diagnostics;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Fuzzer;

/// <summary>One run of afl-fuzz, with all its files in one folder.</summary>
internal sealed partial class AflRun(string folder)
{
    /// <summary>
    /// Larger inputs are slow, and seldom reach other code. This is enough for the largest usual frame of HTTP/2.
    /// </summary>
    private const int InputBytesMax = 32 << 10;

    /// <summary>An input that takes longer counts as a hang. The first one includes the compiler's work.</summary>
    private const int HangSeconds = 20;

    public IEnumerable<byte[]> FailedInputs =>
        Directory.Exists(PathOf("out/default/crashes"))
            ? Directory.GetFiles(PathOf("out/default/crashes"), "id*").Select(File.ReadAllBytes)
            : [];

    /// <summary>
    /// Writes the starting inputs, the words, and a copy of the tests and this program in which the product reports its
    /// branches.
    /// </summary>
    public void Prepare(FuzzTarget target, string tests)
    {
        Directory.CreateDirectory(PathOf("in"));
        foreach (var (number, input) in target.StartingInputs().Index())
            File.WriteAllBytes(PathOf($"in/{number}"), input);
        File.WriteAllLines(
            PathOf("words"),
            target
                .Words.Append(Parts.Mark)
                .Distinct()
                .Select(static word =>
                    $"\"{string.Concat(Encoding.UTF8.GetBytes(word).Select(static letter => $"\\x{letter:x2}"))}\""
                )
        );

        Directory.CreateDirectory(PathOf("bin"));
        foreach (
            var file in Directory
                .GetFiles(tests, "*.dll")
                .Concat(Directory.GetFiles(AppContext.BaseDirectory))
                .DistinctBy(Path.GetFileName)
        )
        {
            var copy = PathOf($"bin/{Path.GetFileName(file)}");
            File.Copy(file, copy);
            if (Product().IsMatch(Path.GetFileName(file)))
                SharpFuzz.Fuzzer.Instrument(copy, static _ => true, SharpFuzz.Options.Value);
        }
    }

    /// <summary>The problem is null unless an input has ended the target's process, and with it the run.</summary>
    public (string Figures, string? Problem) Run(string assembly, string name, TimeSpan time)
    {
        string[] arguments =
        [
            "-i",
            PathOf("in"),
            "-o",
            PathOf("out"),
            "-x",
            PathOf("words"),
            "-G",
            $"{InputBytesMax}",
            "-t",
            $"{HangSeconds * 1000}",
            "-V",
            $"{Math.Ceiling(time.TotalSeconds)}",
            "--",
            "dotnet",
            PathOf("bin/kvstore-fuzz.dll"),
            Program.Serve,
            PathOf($"bin/{assembly}"),
            name,
        ];
        var start = new ProcessStartInfo("afl-fuzz", arguments) { RedirectStandardOutput = true };
        // The target is no native program, and reports its failures itself. The machine's settings stay as they are.
        foreach (
            var variable in new[]
            {
                "AFL_SKIP_BIN_CHECK",
                "AFL_I_DONT_CARE_ABOUT_MISSING_CRASHES",
                "AFL_SKIP_CPUFREQ",
                "AFL_NO_AFFINITY",
                "AFL_NO_UI",
            }
        )
            start.Environment[variable] = "1";
        var clock = Stopwatch.StartNew();
        using var afl = Process.Start(start)!;
        using (var log = File.Create(PathOf("afl.log")))
            afl.StandardOutput.BaseStream.CopyTo(log);
        afl.WaitForExit();

        // After a signal, afl-fuzz ends as if its time were over.
        if (afl.ExitCode == 0 && (clock.Elapsed >= time || FailedInputs.Any()))
            return (Figures(), null);
        var last = PathOf("out/default/.cur_input");
        return (
            Figures(),
            afl.ExitCode != 0 && File.Exists(last)
                ? $"{last}: {Convert.ToHexString(File.ReadAllBytes(last))}\nWith this input, the target has hung for {HangSeconds} s or lost its process. So the input cannot be made smaller."
                : $"The run has ended early; see {PathOf("afl.log")}."
        );
    }

    /// <summary>The assemblies of src, but the generated messages.</summary>
    [GeneratedRegex(@"^(kvstore|KvStore\.(?!Protocol|Testing|Simulation|.*Tests).*)\.dll$")]
    private static partial Regex Product();

    private string Figures()
    {
        if (!File.Exists(PathOf("out/default/fuzzer_stats")))
            return "no input was tried";
        var figures = File.ReadLines(PathOf("out/default/fuzzer_stats"))
            .Select(static line => line.Split(':', 2, StringSplitOptions.TrimEntries))
            .ToDictionary(static pair => pair[0], static pair => pair[1]);
        return $"{figures["run_time"], 4} s, {figures["execs_done"], 9} inputs, {figures["edges_found"], 5} branches";
    }

    private string PathOf(string name) => Path.Combine(folder, name);
}
