using System.Globalization;

namespace KvStore.TestRunner;

/// <summary>Where the time of a run goes.</summary>
internal static class TimesReport
{
    private const int SlowestTests = 50;

    public static void Write(IReadOnlyList<ProjectRun> runs, TextWriter output)
    {
        output.WriteLine("\n   time  processor  project");
        foreach (var run in runs.OrderByDescending(run => run.ProcessorTime))
            output.WriteLine(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{run.Time.TotalSeconds, 5:0} s {run.ProcessorTime.TotalSeconds, 8:0} s  {run.Name}"
                )
            );
        output.WriteLine($"\n    time  the {SlowestTests} slowest tests");
        foreach (var test in runs.SelectMany(run => run.Times).OrderByDescending(test => test.Time).Take(SlowestTests))
            output.WriteLine(
                string.Create(CultureInfo.InvariantCulture, $"{test.Time.TotalSeconds, 6:0.0} s  {test.Name}")
            );
        output.WriteLine();
    }
}
