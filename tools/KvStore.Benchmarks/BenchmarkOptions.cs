using KvStore.Testing;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>The options of `bench` and `bench release`.</summary>
internal sealed record BenchmarkOptions
{
    private const string Usage =
        "[compare | release --earlier PATH] --rounds N --seconds S --gigabytes N --only TEXT --etcd PATH --output FILE";

    /// <summary>Each load first runs this long unmeasured, so that its connections and buffers exist.</summary>
    public static TimeSpan WarmUp { get; } = TimeSpan.FromSeconds(2);

    /// <summary>True for the short comparison with an earlier release.</summary>
    public bool IsRelease { get; init; }

    public int Rounds { get; init; } = 3;

    /// <summary>The measured time of one turn.</summary>
    public TimeSpan Duration => TimeSpan.FromSeconds(Seconds ?? (IsRelease ? 3 : 30));

    /// <summary>The size of the large store. The default is the most that etcd advises.</summary>
    public int Gigabytes { get; init; } = 8;

    /// <summary>Only the rows whose group or name contains this text are run.</summary>
    public string Only { get; init; } = "";

    public string ServerPath { get; init; } = Checkout.Server;

    public string OutputPath { get; init; } = Path.Combine(Checkout.Root, ".cache/benchmarks.md");

    /// <summary>The command that repeats this run.</summary>
    public string Command =>
        "./build.sh bench"
        + (IsRelease ? " release --earlier PATH" : " --etcd PATH")
        + Invariant($" --rounds {Rounds} --seconds {Duration.TotalSeconds}")
        + (Only == "" ? "" : $" --only '{Only}'");

    private int? Seconds { get; init; }

    /// <summary>Null for the etcd that build.sh has fetched.</summary>
    private string? OtherPath { get; init; }

    public static BenchmarkOptions Parse(IReadOnlyList<string> arguments)
    {
        var options = new BenchmarkOptions();
        var words = new OptionWords(arguments);
        while (words.NextName() is { } name)
        {
            options = name switch
            {
                "compare" => options,
                "release" => options with { IsRelease = true },
                "--rounds" => options with { Rounds = words.Number(1, 100) },
                "--seconds" => options with { Seconds = words.Number(1, 3600) },
                "--gigabytes" => options with { Gigabytes = words.Number(1, 100) },
                "--only" => options with { Only = words.Text() },
                "--etcd" or "--earlier" => options with { OtherPath = words.Text() },
                "--server" => options with { ServerPath = words.Text() },
                "--output" => options with { OutputPath = words.Text() },
                _ => throw words.Unknown(Usage),
            };
        }

        return options is { IsRelease: true, OtherPath: null }
            ? throw new ArgumentException("release needs --earlier PATH: the program kvstore of an earlier release")
            : options;
    }

    public string ProgramOf(Side side) => side == Side.Ours ? ServerPath : OtherPath ?? Checkout.Etcd;

    public string NameOf(Side side) =>
        Lineup.NameOf(side == Side.Ours || ServerProgram.Of(ProgramOf(side)).IsEtcd ? side : Side.Earlier);
}
