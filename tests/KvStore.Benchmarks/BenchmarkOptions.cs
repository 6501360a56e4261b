using System.Globalization;
using System.Numerics;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>The command-line options.</summary>
internal sealed record BenchmarkOptions
{
    private const long KeysUsual = 10_000_000;

    /// <summary>How often each side runs each row, unless its group says less; medians are quoted.</summary>
    public int Rounds { get; init; } = 5;

    /// <summary>The same load before it is measured: its connections, memory and first tables are there by then, as those of a server in use always are.</summary>
    public TimeSpan WarmUp { get; init; } = TimeSpan.FromSeconds(1.6);

    /// <summary>The same where servers live through the rounds of a row: the first tables are merged after about so long.</summary>
    public TimeSpan FirstWarmUp => WarmUp * 2.5;

    /// <summary>And before its other rounds: the connections are new.</summary>
    public TimeSpan AgainWarmUp => WarmUp / 2;

    /// <summary>Measured time of one run: five rounds of all rows are then over within 40 minutes.</summary>
    public TimeSpan Duration { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Each side runs each row so often whatever the time: one run has no spread.</summary>
    public int RoundsLeast => Math.Min(2, Rounds);

    /// <summary>Of rows that have no target: enough for a median.</summary>
    public int RoundsWithoutTarget => Math.Min(3, Rounds);

    /// <summary>After this time no row has more rounds than the least: a machine slower than expected still ends within 40 minutes, and the page says the rounds.</summary>
    public TimeSpan RoundsLimit { get; init; } = TimeSpan.FromMinutes(20);

    /// <summary>Only rows whose name contains this.</summary>
    public string Only { get; init; } = "";

    /// <summary>Null for the one that was fetched, which is looked for when it is needed.</summary>
    public string? OtherEtcd { get; init; }

    public string EtcdPath => OtherEtcd ?? Checkout.Etcd;

    public string ServerPath { get; init; } = Checkout.Server;

    public string OutputPath { get; init; } = "";

    /// <summary>Whether the store on disk is compared instead, which takes a quarter of an hour and has a page of its own.</summary>
    public bool IsLarge { get; init; }

    /// <summary>Of the group that starts on many keys.</summary>
    public long ManyKeys { get; init; } = KeysUsual;

    /// <summary>Of the group on disk; null for 50, or what the disk holds.</summary>
    public double? DiskGigabytes { get; init; }

    /// <summary>The arguments that make the same page again with the same programs.</summary>
    public string Command => string.Create(CultureInfo.InvariantCulture,
        $"{(IsLarge ? "large " : "")}{(Only.Length > 0 ? $"--only \"{Only}\" " : "")}{(DiskGigabytes is { } size ? $"--gigabytes {size} " : "")}{(ManyKeys == KeysUsual ? "" : $"--keys {ManyKeys} ")}--rounds {Rounds} --seconds {Duration.TotalSeconds} --warm-up {WarmUp.TotalSeconds}");

    public static BenchmarkOptions Parse(IReadOnlyList<string> arguments)
    {
        var options = new BenchmarkOptions();
        for (var i = 0; i < arguments.Count; i++)
        {
            var name = arguments[i];
            T Number<T>(string text) where T : INumber<T> => T.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var number) && number > T.Zero
                ? number
                : throw new ArgumentException($"{name} needs a number above zero, not '{text}'");
            string Next() => i + 1 < arguments.Count ? arguments[++i] : throw new ArgumentException($"{arguments[i]} needs a value");
            options = arguments[i] switch
            {
                "compare" => options,
                "large" => options with { IsLarge = true },
                "--keys" => options with { ManyKeys = Number<long>(Next()) },
                "--gigabytes" => options with { DiskGigabytes = Number<double>(Next()) },
                "--rounds" => options with { Rounds = Number<int>(Next()) },
                "--seconds" => options with { Duration = TimeSpan.FromSeconds(Number<double>(Next())) },
                "--warm-up" => options with { WarmUp = TimeSpan.FromSeconds(Number<double>(Next())) },
                "--only" => options with { Only = Next() },
                "--etcd" => options with { OtherEtcd = Next() },
                "--server" => options with { ServerPath = Next() },
                "--output" => options with { OutputPath = Next() },
                var other => throw new ArgumentException($"unknown argument {other}; known: [compare --keys N | large --gigabytes N] --rounds N --seconds S --warm-up S --only TEXT --etcd PATH --server PATH --output FILE"),
            };
        }

        if (options.IsLarge ? arguments.Contains("--keys") : arguments.Contains("--gigabytes"))
            throw new ArgumentException("--gigabytes belongs to large, --keys to the usual page");
        return options with
        {
            OutputPath = options.OutputPath.Length > 0 ? options.OutputPath : Path.Combine(Checkout.Root, options switch
            {
                // Some rows are no page to keep.
                { Only.Length: > 0 } => ".cache/BENCHMARKS.md",
                { IsLarge: true } => "docs/BENCHMARKS-LARGE.md",
                _ => "docs/BENCHMARKS.md",
            }),
        };
    }
}
