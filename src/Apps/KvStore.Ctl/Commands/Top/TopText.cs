using System.Globalization;
using Google.Protobuf;
using static System.FormattableString;

namespace KvStore.Ctl;

/// <summary>
/// A report as lines of text that fit a width and a height. The lines are normal .NET strings without control
/// characters.
/// </summary>
internal static class TopText
{
    /// <summary>Columns are left out before names get shorter than this.</summary>
    private const int NameWidthMin = 22;

    public static List<string> Lines(TopReport report, int width = int.MaxValue, int height = int.MaxValue)
    {
        List<string> lines = [Title(report), .. Notes(report)];
        string[] traffic = ["WRITES/s", "READS/s", "WATCHERS", "ERRORS/s", "IN/s", "OUT/s", "NEW-WATCHERS/s"];
        List<List<string[]>> tables =
        [
            [
                ["PREFIX", "KEYS", "BYTES", "GROWTH/s", .. traffic],
                PrefixCells("(all)", report.Total),
                .. report.Prefixes.Select(static line => PrefixCells(Escaped(line.Name), line)),
            ],
            [
                ["USER", "CALLS/s", .. traffic],
                .. report.Users.Select(static line => CallerCells("(none)", line)),
            ],
            [
                ["CLIENT", "CALLS/s", .. traffic],
                .. report.Clients.Select(static line => CallerCells("(socket)", line)),
            ],
            [
                ["WAITING CLIENT", "CALLS", "LONGEST/ms", "QUEUE", "MEMBER", "USER"],
                .. report.Waiting.Select(WaitingCells),
            ],
            [
                [
                    "SLOWEST CALLS, ms",
                    "TOTAL",
                    .. TopCall.StageNames.Select(static name => name.ToUpperInvariant()),
                    "RESULT",
                    "MEMBER",
                    "CLIENT",
                    "USER",
                ],
                .. report.Slowest.Select(CallCells),
            ],
        ];
        tables.RemoveAll(static table => table.Count == 1);
        while (
            lines.Count + tables.Sum(static table => table.Count + 1) > height
            && tables
                .Where(static table => table.Count > 2)
                .MaxBy(table => table == tables[0] ? table.Count / 2 : table.Count)
                is { } longest
        )
        {
            longest.RemoveAt(longest.Count - 1);
        }

        foreach (var table in tables)
            lines.AddRange(["", .. Aligned(table, width)]);
        return [.. lines.Take(height).Select(line => TextColumns.Shortened(line, width))];
    }

    /// <summary>Escapes control characters and invalid UTF-8 as Go does.</summary>
    public static string Escaped(ByteString name) => GoText.ToShown(GoText.Quote(GoText.OfBytes(name))[1..^1]);

    public static string Escaped(string text) => Escaped(ByteString.CopyFromUtf8(text));

    /// <summary>Escapes a message like a name, but leaves its quotation marks alone.</summary>
    public static string Printable(string message) => string.Join('"', message.Split('"').Select(Escaped));

    private static string Title(TopReport report)
    {
        var windows = report
            .Members.Where(static member => member.Answer is { Counting: true })
            .Select(static member => member.WindowSeconds)
            .ToList();
        var rates = windows.Count == 0 ? "" : Invariant($", rates of the last {windows.Min():0.#} s");
        return Invariant(
            $"{report.Time:HH:mm:ss} UTC, revision {report.Revision}, {report.Members.Count(static member => member.Answer is not null)} of {report.Members.Count} members{rates}"
        );
    }

    private static IEnumerable<string> Notes(TopReport report)
    {
        foreach (var member in report.Members.Where(static member => member.Answer is not { Counting: true }))
            yield return Printable(
                $"Calls to {member.Name} are missing: {member.Failure?.Message ?? "it runs with --top-buffer-bytes=0"}"
            );
        foreach (var member in report.Members.Where(static member => member is { Answer: not null, Problem: not "" }))
            yield return Printable($"{member.Name}: {member.Problem}");
        if (report.IsTruncated)
            yield return "Too many rows: small ones are missing. Give a prefix or a lower --depth.";
    }

    private static string[] PrefixCells(string name, TopLine line) =>
        [
            name,
            Number(line.Keys),
            Bytes(line.Bytes),
            line.Growth is { } growth ? (growth.Bytes > 0 ? "+" : "") + Bytes(growth.Bytes) : "-",
            .. TrafficCells(line),
        ];

    private static string[] CallerCells(string unnamed, TopLine line) =>
        [line.Name.IsEmpty ? unnamed : Escaped(line.Name), Number(line.Calls.PerSecond), .. TrafficCells(line)];

    private static string[] TrafficCells(TopLine line) =>
        [
            Number(line.Writes.PerSecond),
            Number(line.Reads.PerSecond),
            Number(line.Watchers),
            Number(line.Errors.PerSecond),
            Bytes(line.WrittenBytes.PerSecond),
            Bytes(line.ReadBytes.PerSecond),
            Number(line.NewWatchers.PerSecond),
        ];

    private static string[] WaitingCells(TopWaiting waiting) =>
        [
            waiting.Row.Client.Length == 0 ? "(socket)" : Escaped(waiting.Row.Client),
            Number(waiting.Row.Calls),
            Number(waiting.Row.LongestWaitMicros / 1e3),
            Escaped(waiting.Row.Queue),
            Escaped(waiting.Member),
            Escaped(waiting.Row.User),
        ];

    private static string[] CallCells(TopCall slow) =>
        [
            $"{Escaped(slow.Call.Method)} {Escaped(slow.Call.Key)}",
            .. slow.StageMicros.Prepend(slow.Micros).Select(static micros => Invariant($"{micros / 1e3:N1}")),
            Escaped(slow.Call.Code),
            Escaped(slow.Member),
            Escaped(slow.Call.Client),
            Escaped(slow.Call.User),
        ];

    private static string Number(double value) =>
        value.ToString(
            Math.Abs(value) switch
            {
                < 0.1 => "0.###",
                < 10 => "0.#",
                _ => "N0",
            },
            CultureInfo.InvariantCulture
        );

    private static string Bytes(double bytes) =>
        Math.Abs(bytes) switch
        {
            >= 1e9 => Number(bytes / 1e9) + " GB",
            >= 1e6 => Number(bytes / 1e6) + " MB",
            >= 1e3 => Number(bytes / 1e3) + " kB",
            _ => Number(bytes) + " B",
        };

    private static IEnumerable<string> Aligned(List<string[]> table, int width)
    {
        var widths = Enumerable
            .Range(1, table[0].Length - 1)
            .Select(column => table.Max(row => row[column].Length) + 2)
            .ToList();
        while (widths.Count > 1 && NameWidthMin + widths.Sum() > width)
            widths.RemoveAt(widths.Count - 1);
        var nameWidth = Math.Max(NameWidthMin, Math.Min(table.Max(static row => row[0].Length), width - widths.Sum()));
        return table.Select(row =>
            (
                TextColumns.Shortened(row[0], nameWidth).PadRight(nameWidth)
                + string.Concat(widths.Select((cell, column) => row[column + 1].PadLeft(cell)))
            ).TrimEnd()
        );
    }
}
