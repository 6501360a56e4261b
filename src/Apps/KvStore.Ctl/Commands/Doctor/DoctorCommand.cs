using System.Buffers;
using System.Text.Json;

namespace KvStore.Ctl;

/// <summary>The `doctor` command, described in docs/operate/monitor.md.</summary>
internal static class DoctorCommand
{
    private static Flag<bool> HashFlag =>
        Flag.Boolean(
            "--hash",
            "compare the hashes of the keys also if the store is large; etcd delays writes meanwhile"
        );
    private static Flag<string[]> IgnoreFlag =>
        Flag.TextList("--ignore", "", "names of findings to leave out, such as NoTls,NoAuthentication") with
        {
            Values = Array.ConvertAll(Ailment.All, static ailment => ailment.Name),
        };
    private static Flag<TimeSpan> IntervalFlag =>
        Flag.Duration(
            "--interval",
            GoNumbers.Duration(Doctor.IntervalDefault),
            "time over which the growth of the data is measured"
        );

    public static CtlCommand Definition { get; } =
        new("doctor", "Finds what is wrong with a cluster or soon will be, and says what to do")
        {
            Example = "--hash",
            Flags = () => [HashFlag, IgnoreFlag, IntervalFlag],
            Effect = Effect.Reads,
            MayBeShortened = false,
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        var interval = call.Value(IntervalFlag);
        var format = call.Value(GlobalFlags.WriteOut);
        var ignored = call.Value(IgnoreFlag)
            .Select(GoText.Trim)
            .Where(static name => name.Length > 0)
            .Select(AilmentOf)
            .ToList();
        call.RequireArguments(0, "doctor accepts no arguments; give the cluster's address with --endpoints");
        if (format is not ("simple" or "table" or "json"))
            throw new CtlException(ExitCode.BadFeature, "doctor supports only --write-out simple, table and json");
        if (interval.TotalSeconds is < 0.1 or > 3600)
            throw CtlException.BadArguments("--interval must be 100ms to 1h");

        var hashing = call.Value(HashFlag) ? Hashing.Always : Hashing.SmallStores;
        var diagnosis = Doctor.Judge(await Examination.RunAsync(call, interval, hashing, call.Stopping), ignored);
        call.Output.Write(
            format == "json"
                ? JsonOf(diagnosis) + "\n"
                : GoText.Of(string.Concat(diagnosis.Lines().Select(static line => line + "\n")))
        );
        if (diagnosis.Worst > Severity.Notice)
            throw new CtlException(diagnosis.Worst == Severity.Critical ? ExitCode.BadConnection : ExitCode.Error, "");
    }

    private static Ailment AilmentOf(string name) =>
        Ailment.All.FirstOrDefault(ailment => ailment.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
        ?? throw CtlException.BadArguments(
            $"--ignore: unknown finding {GoText.Quote(name)}; use {string.Join(", ", Ailment.All.Select(static ailment => ailment.Name))}"
        );

    private static string JsonOf(Diagnosis diagnosis)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes))
            diagnosis.WriteJson(json);
        return GoText.OfBytes(bytes.WrittenSpan);
    }
}
