using System.Globalization;
using System.Numerics;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>The command-line options.</summary>
internal sealed record BenchmarkOptions
{
    private const string Usage =
        "[compare | large --gigabytes N | release --earlier PATH | tails --minutes N] "
        + "--rounds N --seconds S --warm-up S --only TEXT --etcd PATH --server PATH --output FILE";

    public Page Page { get; init; }

    /// <summary>
    /// How often each side runs each row; medians are quoted. A large store has one round by default.
    /// </summary>
    public int Rounds { get; init; } = 3;

    /// <summary>
    /// The same load before it is measured: its connections, memory and first tables are there by then, as those of a
    /// server in use always are.
    /// </summary>
    public TimeSpan WarmUp { get; init; } = TimeSpan.FromSeconds(0.8);

    /// <summary>The same where servers live through the rounds of a row.</summary>
    public TimeSpan FirstWarmUp => WarmUp * 2.5;

    /// <summary>And before its other rounds: the connections are new.</summary>
    public TimeSpan AgainWarmUp => WarmUp / 2;

    /// <summary>Measured time of one run. With three rounds, the whole comparison takes about twenty minutes.</summary>
    public TimeSpan Duration { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Measured time of <see cref="Page.Tails"/>.</summary>
    public TimeSpan TailsDuration { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>Only rows whose name contains this.</summary>
    public string Only { get; init; } = "";

    /// <summary>
    /// The program of the other side. Null for the etcd that was fetched, which is looked for when it is needed.
    /// </summary>
    public string? OtherEtcd { get; init; }

    public string EtcdPath => OtherEtcd ?? Checkout.Etcd;

    /// <summary>What reports call the other side.</summary>
    public string OtherName => ServerProgram.Of(EtcdPath).IsEtcd ? "etcd" : "earlier";

    public string ServerPath { get; init; } = Checkout.Server;

    public string OutputPath { get; init; } = "";

    /// <summary>Of the group on disk; null for 50, or what the disk holds.</summary>
    public double? DiskGigabytes { get; init; }

    /// <summary>
    /// The page of this command, from the root of the checkout. The manual has no history, so a comparison of releases
    /// is not part of it. Its figures for large stores come from `soak size`.
    /// </summary>
    public string PagePath =>
        Page switch
        {
            Page.Large => ".cache/benchmarks-large.md",
            Page.Release => ".cache/benchmarks-release.md",
            Page.Tails => "docs/reference/benchmarks-tails.md",
            _ => "docs/reference/benchmarks.md",
        };

    /// <summary>The arguments that make the same page again with the same programs.</summary>
    public string Command =>
        Page switch
        {
            Page.Tails => string.Create(
                CultureInfo.InvariantCulture,
                $"tails --minutes {TailsDuration.TotalMinutes:0.##}"
            ),
            Page.Large => string.Create(
                CultureInfo.InvariantCulture,
                $"large {(DiskGigabytes is { } size ? $"--gigabytes {size} " : "")}{Times}"
            ),
            Page.Release => $"release --earlier PATH {Times}",
            _ => Times,
        };

    private string Times =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{(Only.Length > 0 ? $"--only \"{Only}\" " : "")}--rounds {Rounds} --seconds {Duration.TotalSeconds} --warm-up {WarmUp.TotalSeconds}{(OtherEtcd is null || Page == Page.Release ? "" : " --etcd PATH")}"
        );

    public static BenchmarkOptions Parse(IReadOnlyList<string> arguments)
    {
        var options = new BenchmarkOptions();
        for (var i = 0; i < arguments.Count; i++)
        {
            var name = arguments[i];
            T Number<T>(string text)
                where T : INumber<T> =>
                T.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var number) && number > T.Zero
                    ? number
                    : throw new ArgumentException($"{name} needs a number above zero, not '{text}'");
            string Next() =>
                i + 1 < arguments.Count ? arguments[++i] : throw new ArgumentException($"{arguments[i]} needs a value");
            options = arguments[i] switch
            {
                "compare" => options,
                "large" => options with { Page = Page.Large },
                "release" => options with { Page = Page.Release },
                "tails" => options with { Page = Page.Tails },
                "--gigabytes" => options with { DiskGigabytes = Number<double>(Next()) },
                "--minutes" => options with { TailsDuration = TimeSpan.FromMinutes(Number<double>(Next())) },
                "--rounds" => options with { Rounds = Number<int>(Next()) },
                "--seconds" => options with { Duration = TimeSpan.FromSeconds(Number<double>(Next())) },
                "--warm-up" => options with { WarmUp = TimeSpan.FromSeconds(Number<double>(Next())) },
                "--only" => options with { Only = Next() },
                "--etcd" or "--earlier" => options with { OtherEtcd = Next() },
                "--server" => options with { ServerPath = Next() },
                "--output" => options with { OutputPath = Next() },
                var other => throw new ArgumentException($"unknown argument {other}; known: {Usage}"),
            };
        }

        if (
            (options.Page != Page.Large && arguments.Contains("--gigabytes"))
            || (options.Page != Page.Tails && arguments.Contains("--minutes"))
        )
            throw new ArgumentException("--gigabytes belongs to large, --minutes to tails");
        if (options.Page == Page.Tails)
            options.RefuseOtherProgram();
        if (options.Page == Page.Large && !arguments.Contains("--rounds"))
            options = options with { Rounds = 1 };
        if (options.Page == Page.Release && options.OtherEtcd is null)
            throw new ArgumentException("release needs --earlier PATH: the program kvstore of an earlier release");
        // Some rows, or figures from modelled volumes, are no page to keep.
        var isKept = options.Only.Length == 0 && VolumeModel.OfMembers is null;
        var page = Path.Combine(Checkout.Root, isKept ? options.PagePath : ".cache/benchmarks.md");
        return options.OutputPath.Length > 0 ? options : options with { OutputPath = page };
    }

    /// <summary>The options of a benchmark that runs no other program beside the server.</summary>
    public static BenchmarkOptions ParseWithoutOther(IReadOnlyList<string> arguments)
    {
        var options = Parse(arguments);
        options.RefuseOtherProgram();
        return options;
    }

    private void RefuseOtherProgram()
    {
        if (OtherEtcd is not null)
            throw new ArgumentException("this benchmark runs KvStore alone, so it takes neither --etcd nor --earlier");
    }
}

/// <summary>What is measured.</summary>
internal enum Page
{
    /// <summary>The comparison with etcd.</summary>
    Comparison,

    /// <summary>A store that is much larger than its memory, beside etcd. It takes a quarter of an hour.</summary>
    Large,

    /// <summary>Full load and a large store, beside an earlier release. The result is printed.</summary>
    Release,

    /// <summary>The slowest calls at half of the full load.</summary>
    Tails,
}
