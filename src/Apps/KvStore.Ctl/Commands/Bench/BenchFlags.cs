using KvStore.Load;

namespace KvStore.Ctl;

internal static class BenchFlags
{
    public static Flag<long> ClientsFlag =>
        Flag.Integer("--clients", "1", "number of clients; each sends one call at a time");
    public static Flag<long> ConnsFlag =>
        Flag.Integer("--conns", "1", "number of connections that the clients share, spread over the endpoints");
    public static Flag<TimeSpan> DurationFlag => Flag.Duration("--duration", "10s", "how long to measure");
    public static Flag<TimeSpan> WarmUpFlag =>
        Flag.Duration("--warm-up", "2s", "how long to run the load before measuring");
    public static Flag<long> TotalFlag =>
        Flag.Integer("--total", "0", "stop after this many calls, instead of after --duration (0: off)");
    public static Flag<string> RateFlag =>
        Flag.Text(
            "--rate",
            "0",
            "calls per second of all clients together; the latency then includes the delay of a late call (0: as fast as possible)"
        );
    public static Flag<long> SeedFlag =>
        Flag.Integer("--seed", "1", "seed of the random numbers; the same seed sends the same requests");
    public static Flag<bool> FailOnErrorsFlag =>
        Flag.Boolean(
            "--fail-on-errors",
            "exit with 1 if a call fails, a call is unanswered at the end for longer than --command-timeout, or an event is missing"
        );
    public static Flag<string> ReportFlag =>
        Flag.Text("--report", "", "also write an HTML page with charts to this file");
    private static Flag<string> KeyPrefixFlag =>
        Flag.Text(
            "--key-prefix",
            "",
            "prefix of all keys; existing keys with it are overwritten, and the keys are not deleted afterwards"
        );
    private static Flag<long> KeySizeFlag =>
        Flag.Bytes("--key-size", "16", "size of a key in bytes, without the prefix");
    public static Flag<long> KeySpaceFlag => Flag.Integer("--key-space", "10000", "number of different keys");
    private static Flag<long> ValSizeFlag => Flag.Bytes("--val-size", "256", "size of a value in bytes");

    public static Flag[] Run(string rate = "0") =>
        [
            ClientsFlag,
            ConnsFlag,
            DurationFlag,
            WarmUpFlag,
            TotalFlag,
            RateFlag with
            {
                Default = rate,
            },
            SeedFlag,
            FailOnErrorsFlag,
            ReportFlag,
        ];

    public static Flag[] Keys(string prefix = "kvctl-bench/") =>
        [KeyPrefixFlag with { Default = prefix }, KeySizeFlag, KeySpaceFlag, ValSizeFlag];

    public static void RefuseArguments(Invocation call) =>
        call.RequireArguments(0, $"{Usage.PathOf(call.Command)} accepts no arguments");

    public static KeySpace KeySpaceOf(Invocation call) =>
        new()
        {
            Prefix = GoText.ToUnicode(call.Value(KeyPrefixFlag)),
            KeyBytes = (int)Within(call, KeySizeFlag, 1, 1024),
            Count = Within(call, KeySpaceFlag, 1, 1_000_000_000),
            ValueBytes = (int)Within(call, ValSizeFlag, 0, 64 * 1024 * 1024),
        };

    public static long Within(Invocation call, Flag<long> flag, long min, long max)
    {
        var value = call.Value(flag);
        return value >= min && value <= max
            ? value
            : throw CtlException.BadArguments($"{flag} must be from {min} to {max}, not {value}");
    }

    public static TimeSpan Time(Invocation call, Flag<TimeSpan> flag)
    {
        var value = call.Value(flag);
        return value >= TimeSpan.Zero && value <= TimeSpan.FromDays(1)
            ? value
            : throw CtlException.BadArguments($"{flag} must be from 0s to 24h");
    }

    public static double? Rate(Invocation call)
    {
        var text = call.Value(RateFlag);
        var isNumber = double.TryParse(
            text,
            System.Globalization.NumberStyles.Float,
            System.Globalization.CultureInfo.InvariantCulture,
            out var rate
        );
        if (!isNumber || rate is not (>= 0 and <= 1e9))
            throw CtlException.BadArguments($"--rate must be a number of calls per second, not {GoText.Quote(text)}");
        return rate == 0 ? null : rate;
    }
}
