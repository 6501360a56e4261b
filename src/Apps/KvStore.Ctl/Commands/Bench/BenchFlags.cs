using KvStore.Load;

namespace KvStore.Ctl;

internal static class BenchFlags
{
    public static IReadOnlyList<Option> Run(string rate = "0") =>
        [
            Flag.Integer("--clients", "1", "number of clients; each sends one call at a time"),
            Flag.Integer("--conns", "1", "number of connections that the clients share, spread over the endpoints"),
            Flag.Duration("--duration", "10s", "how long to measure"),
            Flag.Duration("--warm-up", "2s", "how long to run the load before measuring"),
            Flag.Integer("--total", "0", "stop after this many calls, instead of after --duration (0: off)"),
            Flag.Text(
                "--rate",
                rate,
                "calls per second of all clients together; the latency then includes the delay of a late call (0: as fast as possible)"
            ),
            Flag.Integer("--seed", "1", "seed of the random numbers; the same seed sends the same requests"),
            Flag.Boolean(
                "--fail-on-errors",
                "exit with 1 if a call fails, a call is unanswered at the end for longer than --command-timeout, or an event is missing"
            ),
            Flag.Text("--report", "", "also write an HTML page with charts to this file"),
        ];

    public static IReadOnlyList<Option> Keys(string prefix = "kvctl-bench/") =>
        [
            Flag.Text(
                "--key-prefix",
                prefix,
                "prefix of all keys; existing keys with it are overwritten, and the keys are not deleted afterwards"
            ),
            Flag.Bytes("--key-size", "16", "size of a key in bytes, without the prefix"),
            Flag.Integer("--key-space", "10000", "number of different keys"),
            Flag.Bytes("--val-size", "256", "size of a value in bytes"),
        ];

    public static void RefuseArguments(Invocation call)
    {
        if (call.Arguments.Count != 0)
            throw new CtlException(ExitCode.BadArguments, $"{Usage.PathOf(call.Command)} accepts no arguments");
    }

    public static KeySpace KeySpaceOf(Invocation call) =>
        new()
        {
            Prefix = GoText.ToUnicode(call.Line.GetRequiredValue<string>("--key-prefix")),
            KeyBytes = (int)Within(call, "key-size", 1, 1024),
            Count = Within(call, "key-space", 1, 1_000_000_000),
            ValueBytes = (int)Within(call, "val-size", 0, 64 * 1024 * 1024),
        };

    public static long Within(Invocation call, string flag, long min, long max)
    {
        var value = call.Line.GetValue<long>("--" + flag);
        return value >= min && value <= max
            ? value
            : throw new CtlException(ExitCode.BadArguments, $"--{flag} must be from {min} to {max}, not {value}");
    }

    public static TimeSpan Time(Invocation call, string flag)
    {
        var value = call.Line.GetValue<TimeSpan>("--" + flag);
        return value >= TimeSpan.Zero && value <= TimeSpan.FromDays(1)
            ? value
            : throw new CtlException(ExitCode.BadArguments, $"--{flag} must be from 0s to 24h");
    }

    public static double? Rate(Invocation call)
    {
        var text = call.Line.GetRequiredValue<string>("--rate");
        var isNumber = double.TryParse(
            text,
            System.Globalization.NumberStyles.Float,
            System.Globalization.CultureInfo.InvariantCulture,
            out var rate
        );
        if (!isNumber || rate is not (>= 0 and <= 1e9))
            throw new CtlException(
                ExitCode.BadArguments,
                $"--rate must be a number of calls per second, not {GoText.Quote(text)}"
            );
        return rate == 0 ? null : rate;
    }
}
