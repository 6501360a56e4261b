using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using KvStore.Load;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>
/// Shows the progress of a run on a terminal, then the result as text or JSON. With `--report`, also writes a page with
/// charts.
/// </summary>
internal sealed class BenchOutput : IDisposable
{
    private readonly Invocation _call;
    private readonly bool _isJson;
    private readonly Stream? _reportPipe;

    private BenchOutput(Invocation call)
    {
        _call = call;
        _isJson = call.WantsJson;
        _reportPipe = ReportOf(call) is { Length: > 0 } file ? CheckWritable(file) : null;
    }

    /// <summary>
    /// Checks that the --report file is writable. Call it before the benchmark, so that a wrong flag does not waste a
    /// run.
    /// </summary>
    public static BenchOutput Of(Invocation call) => new(call);

    public async Task<TResult> WhileAsync<TResult>(Tally tally, Task<TResult> run)
    {
        var started = Stopwatch.GetTimestamp();
        return await _call.Progress.WhileAsync(run, () =>
            $"{tally.Total:n0} done, {tally.Total / Stopwatch.GetElapsedTime(started).TotalSeconds:n0}/s"
        );
    }

    public void Show(LoadResult result)
    {
        _call.Output.Write(
            _isJson ? JsonSerializer.Serialize(result, BenchJson.Default.LoadResult) + "\n" : BenchText.Of(result)
        );
        Page(result);
        BenchVerdict.Check(_call, result);
    }

    public void Show(WatchResult result)
    {
        _call.Output.Write(
            _isJson
                ? JsonSerializer.Serialize(result, BenchJson.Default.WatchResult) + "\n"
                : BenchText.Of(result.Events)
                    + BenchText.Of(result.Puts)
                    + (result.Missing > 0 ? $"{result.Missing:n0} events had not come at the end\n" : "")
        );
        Page(result.Events, result.Puts);
        BenchVerdict.Check(_call, result);
    }

    public void Dispose() => _reportPipe?.Dispose();

    private void Page(params LoadResult[] results)
    {
        if (ReportOf(_call) is not { Length: > 0 } path)
            return;
        var page = Encoding.UTF8.GetBytes(BenchPage.Of(results));
        if (_reportPipe is not null)
        {
            _reportPipe.Write(page);
            NamedStream.Finish(_reportPipe, path);
            return;
        }

        // Write in place, because the file may be writable although its folder is not.
        using var file = new FileStream(path, FileMode.Create, FileAccess.Write, FileShare.Read, bufferSize: 0);
        file.Write(page);
        OutputFiles.Finish(file);
        FileNames.Sync(FileNames.FollowLinks(path));
    }

    /// <summary>
    /// Throws if the file is not writable. Leaves no change or new file, because the run may still fail. A pipe is
    /// returned open, because closing it would end its reader.
    /// </summary>
    private static Stream? CheckWritable(string file)
    {
        if (OutputFiles.IsStream(file))
            return NamedStream.Open(file);
        var isThere = File.Exists(file);
        var opened = File.Open(file, FileMode.OpenOrCreate, FileAccess.Write, FileShare.ReadWrite);
        if (!opened.CanSeek)
            return opened;
        opened.Dispose();
        if (!isThere)
            File.Delete(file);
        return null;
    }

    private static string ReportOf(Invocation call) => GoText.ToFilePath(call.Value(BenchFlags.ReportFlag));
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(LoadResult))]
[JsonSerializable(typeof(WatchResult))]
[JsonSerializable(typeof(KubernetesResult))]
internal sealed partial class BenchJson : JsonSerializerContext;

/// <summary>
/// A self-contained HTML page with the figures, the calls per second and the latency of each percentile.
/// </summary>
internal static class BenchPage
{
    private const int Width = 720;
    private const int Height = 220;
    private const int Margin = 60;

    public static string Of(IReadOnlyList<LoadResult> results)
    {
        var page = new StringBuilder();
        page.Append("<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\"><title>kvctl bench</title>\n");
        page.Append(
            "<style>body{font:14px sans-serif;margin:2em;max-width:800px}td,th{padding:2px 12px;text-align:right}svg{display:block;margin:1em 0}</style>\n"
        );
        foreach (var result in results)
            Append(page, result);
        return page.Append("</html>\n").ToString();
    }

    private static void Append(StringBuilder page, LoadResult result)
    {
        page.Append(
            CultureInfo.InvariantCulture,
            $"<h1>{WebUtility.HtmlEncode(result.Workload)}</h1>\n<p>{result.Done:n0} in {result.Seconds:f1} s: <b>{result.PerSecond:n0}/s</b></p>\n"
        );
        foreach (var (reason, count) in result.Failures)
            page.Append(CultureInfo.InvariantCulture, $"<p>{count:n0} failed: {WebUtility.HtmlEncode(reason)}</p>\n");
        page.Append("<h2>Per second</h2>\n");
        AppendChart(
            page,
            [
                .. result.Timeline.Select(
                    (done, second) => (second.ToString(CultureInfo.InvariantCulture), (double)done)
                ),
            ],
            value => value.ToString("n0", CultureInfo.InvariantCulture)
        );
        if (result.Latency.Count == 0)
            return;
        page.Append("<h2>Latency</h2>\n");
        AppendChart(
            page,
            [
                .. result.Latency.Percentiles.Select(each =>
                    (each.Percent.ToString(CultureInfo.InvariantCulture), each.Micros)
                ),
            ],
            BenchText.Time
        );
        page.Append("<table><tr><th>percent</th><th>latency</th></tr>\n");
        foreach (var (percent, micros) in result.Latency.Percentiles)
            page.Append(
                CultureInfo.InvariantCulture,
                $"<tr><td>{percent}</td><td>{BenchText.Time(micros)}</td></tr>\n"
            );
        page.Append("</table>\n");
    }

    /// <summary>A line chart. The points are evenly spaced, and the vertical axis starts at 0.</summary>
    private static void AppendChart(
        StringBuilder page,
        List<(string Name, double Value)> points,
        Func<double, string> label
    )
    {
        if (points.Count == 0)
            return;
        var top = Math.Max(points.Max(point => point.Value), 1e-9);
        double X(int index) =>
            Margin + ((Width - (2.0 * Margin)) * (points.Count == 1 ? 0.5 : index / (points.Count - 1.0)));
        double Y(double value) => Height - 30 - ((Height - 50) * value / top);
        page.Append(CultureInfo.InvariantCulture, $"<svg width=\"{Width}\" height=\"{Height}\" font-size=\"11\">\n");
        page.Append(
            CultureInfo.InvariantCulture,
            $"<line x1=\"{Margin}\" y1=\"{Y(0):f1}\" x2=\"{Width - Margin}\" y2=\"{Y(0):f1}\" stroke=\"#888\"/>\n"
        );
        page.Append(
            CultureInfo.InvariantCulture,
            $"<text x=\"{Margin - 4}\" y=\"{Y(top):f1}\" text-anchor=\"end\">{label(top)}</text>\n"
        );
        var line = string.Join(
            ' ',
            points.Select(
                (point, index) => string.Create(CultureInfo.InvariantCulture, $"{X(index):f1},{Y(point.Value):f1}")
            )
        );
        page.Append(
            CultureInfo.InvariantCulture,
            $"<polyline fill=\"none\" stroke=\"#0a58ca\" stroke-width=\"2\" points=\"{line}\"/>\n"
        );
        // Label only about a dozen points, because more labels would overlap.
        var step = Math.Max(1, points.Count / 12);
        for (var index = 0; index < points.Count; index += step)
            page.Append(
                CultureInfo.InvariantCulture,
                $"<text x=\"{X(index):f1}\" y=\"{Height - 10}\" text-anchor=\"middle\">{points[index].Name}</text>\n"
            );
        page.Append("</svg>\n");
    }
}

internal static class BenchText
{
    private const int BarWidth = 40;

    public static string Of(LoadResult result)
    {
        var text = new StringBuilder();
        text.Append(
            CultureInfo.InvariantCulture,
            $"{result.Workload}\n  {result.Done:n0} in {result.Seconds:f1} s: {result.PerSecond:n0}/s"
        );
        if (result.BytesReceived > 0)
            text.Append(
                CultureInfo.InvariantCulture,
                $", {result.BytesReceived / result.Seconds / 1e6:n1} MB/s received"
            );
        text.Append('\n');
        foreach (var (reason, count) in result.Failures)
            text.Append(CultureInfo.InvariantCulture, $"  {count:n0} failed: {GoText.Of(reason)}\n");
        if (result.UnansweredMicros > result.Latency.Micros(100))
            text.Append($"  a call had no answer after {Time(result.UnansweredMicros)}, when the time was over\n");
        if (result.Latency.Count > 0)
            AppendLatency(text, result.Latency);
        return text.Append('\n').ToString();
    }

    public static string Time(double micros) =>
        micros switch
        {
            < 1_000 => micros.ToString("f0", CultureInfo.InvariantCulture) + " us",
            < 1_000_000 => (micros / 1_000).ToString("f2", CultureInfo.InvariantCulture) + " ms",
            _ => (micros / 1_000_000).ToString("f2", CultureInfo.InvariantCulture) + " s",
        };

    private static void AppendLatency(StringBuilder text, LatencySummary latency)
    {
        text.Append(
            $"  latency: mean {Time(latency.MeanMicros)}, standard deviation {Time(latency.StandardDeviationMicros)}\n"
        );
        var longest = Math.Max(latency.Percentiles[^1].Micros, 1);
        foreach (var (percent, micros) in latency.Percentiles)
        {
            var name = percent switch
            {
                0 => "min",
                100 => "max",
                _ => percent.ToString(CultureInfo.InvariantCulture) + " %",
            };
            text.Append(
                $"  {name, 8} {Time(micros), 10}  {new string('#', (int)Math.Round(BarWidth * micros / longest))}\n"
            );
        }
    }
}
