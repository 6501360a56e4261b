using System.Diagnostics;
using System.Globalization;
using System.Text;
using System.Text.Json;

namespace KvStore.TestRunner;

/// <summary>
/// One run of a project's program. It reads what xunit reports while the tests run, so that a test that hangs is named,
/// with the stacks of its process, and ended. <c>tell</c> takes what is worth reading before the run is over.
/// </summary>
internal sealed class ProjectRun(TestProject project, Selection selection, bool isQuiet, Action<string> tell)
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    private readonly Dictionary<string, RunningTest> _running = [];
    private readonly List<TestTime> _times = [];
    private readonly List<string> _failures = [];
    private readonly StringBuilder _otherOutput = new();
    private string? _lastWriter;
    private long _lastReport = Stopwatch.GetTimestamp();
    private bool _isWhole;

    public string Name => isQuiet ? project.Name + " (alone)" : project.Name;

    public int Passed { get; private set; }

    public int Failed => _failures.Count;

    public int Skipped { get; private set; }

    public TimeSpan Time { get; private set; }

    public TimeSpan ProcessorTime { get; private set; }

    public IReadOnlyList<string> Failures => _failures;

    public IReadOnlyList<TestTime> Times => _times;

    public string Summary =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{Name, -32} {Passed, 5} passed {Failed, 3} failed {Skipped, 3} skipped {Time.TotalSeconds, 5:0} s"
        );

    private TimeSpan TestLimit => selection.TestLimit;

    /// <summary>A test that takes longer is named. No test takes half of it on an idle machine.</summary>
    private TimeSpan LongTest => TestLimit / 3;

    public async Task RunAsync(CancellationToken stop)
    {
        var began = Stopwatch.GetTimestamp();
        using var process = Start();
        var output = ReadAsync(process.StandardOutput, OnReport);
        var errors = ReadAsync(process.StandardError, OnOtherOutput);
        var ended = process.WaitForExitAsync(CancellationToken.None);
        using var timer = new PeriodicTimer(CheckInterval);
        while (await Task.WhenAny(ended, timer.WaitForNextTickAsync(CancellationToken.None).AsTask()) != ended)
        {
            if (LongTests() is { Length: > 0 } tests)
                tell(
                    $"{Name}: these tests take over {LongTest.TotalMinutes} minutes: {string.Join(", ", tests)}\n{StackReport.Of(process.Id)}"
                );
            if (WhyToEnd(stop) is { } reason)
            {
                _failures.Add($"{Name}: {reason}\n{StackReport.Of(process.Id)}");
                process.Kill(entireProcessTree: true);
                break;
            }
        }

        await ended;
        await Task.WhenAll(output, errors).WaitAsync(TestLimit, CancellationToken.None);
        Time = Stopwatch.GetElapsedTime(began);
        if (!_isWhole && _failures.Count == 0)
            _failures.Add($"{Name}: ended with exit code {process.ExitCode} before its last test\n{_otherOutput}");
    }

    // The shell's `time` counts the processor time of the tests' own children, too.
    private Process Start()
    {
        string[] words =
        [
            "-c",
            "TIMEFORMAT='processor time: %U %S'; time \"$0\" \"$@\"",
            project.Program,
            "-reporter",
            "json",
            "-noColor",
            "-noAutoReporters",
            .. selection.Words(isQuiet),
        ];
        var start = new ProcessStartInfo("bash", words)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            RedirectStandardInput = true,
        };
        // Else each process that speaks TLS reads all certificates that the machine trusts: a tenth of a second, a
        // thousand times in a run.
        start.Environment["SSL_CERT_FILE"] = start.Environment["SSL_CERT_DIR"] = "/dev/null";
        // A machine may prefer curves with which a handshake takes milliseconds; its settings are not what is tested.
        start.Environment["OPENSSL_CONF"] = "/dev/null";
        // By default a method is compiled again after 30 calls, which takes a quarter of a short test program's time.
        // The value is hexadecimal.
        start.Environment["DOTNET_TC_CallCountThreshold"] = "2000";
        var process = Process.Start(start) ?? throw new InvalidOperationException("bash did not start");
        process.StandardInput.Close();
        return process;
    }

    private static async Task ReadAsync(StreamReader reader, Action<string> read)
    {
        while (await reader.ReadLineAsync() is { } line)
            read(line);
    }

    /// <summary>Those that were not named yet.</summary>
    private string[] LongTests()
    {
        lock (_running)
        {
            var tests = _running
                .Values.Where(test => !test.IsNamed && Stopwatch.GetElapsedTime(test.Began) > LongTest)
                .ToArray();
            foreach (var test in tests)
                test.IsNamed = true;
            return [.. tests.Select(test => test.Name)];
        }
    }

    private string? WhyToEnd(CancellationToken stop)
    {
        lock (_running)
        {
            var hanging = _running
                .Values.Where(test => Stopwatch.GetElapsedTime(test.Began) > TestLimit)
                .Select(test => test.Name)
                .ToArray();
            if (hanging.Length != 0)
                return $"ended, because these tests take over {TestLimit.TotalMinutes} minutes: {string.Join(", ", hanging)}";
            if (stop.IsCancellationRequested)
                return $"ended at the time limit of the whole run; these tests were running: {string.Join(", ", _running.Values.Select(test => test.Name))}";
            if (_running.Count == 0 && Stopwatch.GetElapsedTime(_lastReport) > TestLimit)
                return $"ended, because nothing has happened for {TestLimit.TotalMinutes} minutes between two tests: a fixture hangs";
            return null;
        }
    }

    private void OnReport(string line)
    {
        if (!line.StartsWith('{'))
        {
            OnOtherOutput(line);
            return;
        }

        using var document = JsonDocument.Parse(line);
        lock (_running)
        {
            _lastReport = Stopwatch.GetTimestamp();
            OnReport(document.RootElement);
        }
    }

    private void OnReport(JsonElement report)
    {
        var id = TextOf(report, "TestUniqueID");
        switch (TextOf(report, "$type"))
        {
            case "test-starting":
                _running.Add(id, new RunningTest(TextOf(report, "TestDisplayName"), Stopwatch.GetTimestamp()));
                break;
            case "test-output" when selection.ShowsOutput:
                var heading = id != _lastWriter && _running.TryGetValue(id, out var writer) ? writer.Name + "\n" : "";
                tell(heading + TextOf(report, "Output").TrimEnd());
                _lastWriter = id;
                break;
            case "test-passed":
                Passed++;
                break;
            case "test-skipped" when SkipPolicy.Forbids(TextOf(report, "Reason")):
                _failures.Add($"{_running[id].Name} [FAIL]\nunexpected skip: {TextOf(report, "Reason")}\n");
                break;
            case "test-skipped":
                Skipped++;
                break;
            case "test-finished":
                _running.Remove(id, out var test);
                _times.Add(new TestTime(test!.Name, Stopwatch.GetElapsedTime(test.Began)));
                break;
            case "test-assembly-finished":
                _isWhole = true;
                break;
            default:
                // Failed tests, and fixtures that could not be made or cleaned up.
                if (report.TryGetProperty("ExceptionTypes", out _))
                    _failures.Add(FailureText(_running.GetValueOrDefault(id)?.Name ?? Name, report));
                break;
        }
    }

    private void OnOtherOutput(string line)
    {
        lock (_otherOutput)
        {
            if (line.Split(' ') is ["processor", "time:", var user, var system])
                ProcessorTime = TimeSpan.FromSeconds(
                    double.Parse(user, CultureInfo.InvariantCulture)
                        + double.Parse(system, CultureInfo.InvariantCulture)
                );
            else
                _otherOutput.AppendLine(line);
        }
    }

    private static string FailureText(string test, JsonElement report)
    {
        var text = new StringBuilder().Append(CultureInfo.InvariantCulture, $"{test} [FAIL]\n");
        foreach (
            var (message, stack) in report
                .GetProperty("Messages")
                .EnumerateArray()
                .Zip(report.GetProperty("StackTraces").EnumerateArray())
        )
            text.Append(message.GetString()).Append('\n').Append(stack.GetString()).Append('\n');
        return text.ToString();
    }

    private static string TextOf(JsonElement report, string name) =>
        report.TryGetProperty(name, out var value) ? value.GetString() ?? "" : "";

    private sealed record RunningTest(string Name, long Began)
    {
        public bool IsNamed { get; set; }
    }
}

/// <summary>How long a test took, from its start to the end of its clean-up.</summary>
internal readonly record struct TestTime(string Name, TimeSpan Time);
