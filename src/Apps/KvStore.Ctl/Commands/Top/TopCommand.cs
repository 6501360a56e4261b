namespace KvStore.Ctl;

/// <summary>`top`: live on a terminal, otherwise one report (docs/operate/top.md).</summary>
internal static class TopCommand
{
    private static Flag<string> DelimiterFlag =>
        Flag.Text("--delimiter", "/", "text that separates the parts of a key");
    private static Flag<long> DepthFlag =>
        Flag.Integer("--depth", "1", "number of parts after the prefix that make a row (2 for the keys of Kubernetes)");
    private static Flag<TimeSpan> IntervalFlag =>
        Flag.Duration(
            "--interval",
            "2s",
            "time between two readings, over which growth is measured (0: print at once, without growth)"
        );
    private static Flag<bool> OnceFlag => Flag.Boolean("--once", "print one report, also on a terminal");
    private static Flag<long> RowsFlag => Flag.Integer("--rows", "20", "maximum number of rows in each table (0: all)");
    private static Flag<string> SortFlag =>
        Flag.Text(
            "--sort",
            "busy",
            "order of the rows: " + string.Join(", ", TopQuery.Sorts),
            letter: null,
            TopQuery.Sorts
        );
    private static Flag<TimeSpan> WindowFlag => Flag.Duration("--window", "10s", "how far back calls count, up to 5m");

    public static CtlCommand Definition { get; } =
        new("top", "Shows the busiest prefixes, users and clients, and the slowest calls", "[prefix]")
        {
            Example = "/app/ --once",
            Flags = () => [DelimiterFlag, DepthFlag, IntervalFlag, OnceFlag, RowsFlag, SortFlag, WindowFlag],
            Effect = Effect.Reads,
            MayBeShortened = false,
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        var query = QueryOf(call);
        var interval = call.Value(IntervalFlag);
        var format = call.Value(GlobalFlags.WriteOut);
        if (format is not ("simple" or "table" or "json"))
            throw new CtlException(ExitCode.BadFeature, "top supports only --write-out simple, table and json");
        if (interval != TimeSpan.Zero && interval.TotalSeconds is < 0.1 or > 3600)
            throw CtlException.BadArguments("--interval must be 0, or 100ms to 1h");

        using var gatherer = new TopGatherer(call);
        var report = await gatherer.GatherAsync(query, call.Stopping);
        if (report.IsOfKubernetes && query.Prefix.IsEmpty && !call.IsGiven(DepthFlag))
        {
            query = query with { Depth = 2 };
            report = await gatherer.GatherAsync(query, call.Stopping);
        }

        if (interval != TimeSpan.Zero)
        {
            if (format != "json" && !call.Value(OnceFlag) && FullScreen.IsPossible(call.Environment))
            {
                await new TopView(call, gatherer, report, interval).RunAsync();
                return;
            }

            await Task.Delay(interval, call.Environment.Time, call.Stopping);
            report = await gatherer.GatherAsync(query, call.Stopping);
        }

        call.Output.Write(
            (format == "json" ? TopJson.Of(report) : GoText.Of(string.Join('\n', TopText.Lines(report)))) + "\n"
        );
        var missing = report
            .Members.Where(static member => member.Answer is null)
            .Select(static member => TopText.Escaped(member.Name))
            .ToList();
        if (missing.Count > 0)
            throw CtlException.Failure(
                GoText.Of($"the figures are incomplete: no report from {string.Join(", ", missing)}")
            );
    }

    private static TopQuery QueryOf(Invocation call) =>
        new()
        {
            Prefix =
                call.Arguments.Count <= 1
                    ? GoText.ToBytes(call.Arguments.FirstOrDefault(""))
                    : throw CtlException.BadArguments("top accepts at most one prefix"),
            Delimiter = GoText.ToBytes(call.Value(DelimiterFlag)),
            Depth = int.CreateSaturating(call.Value(DepthFlag)),
            WindowSeconds = int.CreateSaturating(call.Value(WindowFlag).TotalSeconds),
            Rows = int.CreateSaturating(call.Value(RowsFlag)),
            Sort = call.Value(SortFlag),
        };
}
