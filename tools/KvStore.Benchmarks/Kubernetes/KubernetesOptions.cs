using System.Globalization;
using KvStore.Load;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>
/// The options of `bench kubernetes`. With the defaults it takes about an hour and a half, and with `--period 20
/// --warm-up 35 --steps 1` about forty minutes.
/// </summary>
internal sealed record KubernetesOptions(string ServerPath)
{
    private const string Usage =
        "--from NODES --least NODES --most NODES --steps N --period SECONDS --warm-up SECONDS --rounds N "
        + "--lists pages|stream --etcd PATH";

    public int From { get; init; } = 1000;

    public int Least { get; init; } = 100;

    public int Most { get; init; } = 50_000;

    /// <summary>How often the search halves the gap between a size that passed and one that failed.</summary>
    public int Steps { get; init; } = 2;

    /// <summary>How often the costs are measured, for each side and each way of listing; medians are quoted.</summary>
    public int Rounds { get; init; } = 3;

    /// <summary>How both sides are listed during the search.</summary>
    public Listing Listing { get; init; } = Listing.Pages;

    /// <summary>A fifth of Kubernetes' own, which would make the search take half a day.</summary>
    public TimeSpan Period { get; init; } = TimeSpan.FromMinutes(1);

    public TimeSpan Duration => Period * KubernetesPlan.UsualPeriods;

    /// <summary>
    /// The members also finish the work that the fill has left them. A virtual disk can stall for half a minute after
    /// the fill, so a short period may need a longer warm-up.
    /// </summary>
    public TimeSpan WarmUp => OtherWarmUp ?? (Period / 2);

    /// <summary>Null for half a period.</summary>
    public TimeSpan? OtherWarmUp { get; init; }

    /// <summary>Null for the etcd that was fetched.</summary>
    public string? OtherEtcd { get; init; }

    public string ProgramOf(Side side) => side == Side.Ours ? ServerPath : OtherEtcd ?? Checkout.Etcd;

    public static KubernetesOptions Parse(string server, IReadOnlyList<string> arguments)
    {
        var options = new KubernetesOptions(server);
        for (var i = 0; i < arguments.Count; i += 2)
        {
            var name = arguments[i];
            var at = i + 1;
            string Text() =>
                at < arguments.Count ? arguments[at] : throw new ArgumentException($"{name} needs a value");
            int Number(int min, int max) =>
                int.TryParse(Text(), CultureInfo.InvariantCulture, out var number) && number >= min && number <= max
                    ? number
                    : throw new ArgumentException($"{name} needs a whole number from {min} to {max}, not '{Text()}'");
            options = name switch
            {
                "--from" => options with { From = Number(1, KubernetesModel.NodesMax) },
                "--least" => options with { Least = Number(1, KubernetesModel.NodesMax) },
                "--most" => options with { Most = Number(1, KubernetesModel.NodesMax) },
                "--steps" => options with { Steps = Number(0, 20) },
                "--period" => options with { Period = TimeSpan.FromSeconds(Number(1, 3600)) },
                "--warm-up" => options with { OtherWarmUp = TimeSpan.FromSeconds(Number(1, 3600)) },
                "--rounds" => options with { Rounds = Number(1, 100) },
                "--lists" when Text() == "pages" => options with { Listing = Listing.Pages },
                "--lists" when Text() == "stream" => options with { Listing = Listing.Stream },
                "--lists" => throw new ArgumentException($"--lists needs pages or stream, not '{Text()}'"),
                "--etcd" => options with { OtherEtcd = Text() },
                _ => throw new ArgumentException($"unknown argument {name}; known: {Usage}"),
            };
        }

        return options.Least <= options.From && options.From <= options.Most
            ? options
            : throw new ArgumentException(
                $"--from ({options.From}) must be between --least ({options.Least}) and --most ({options.Most})"
            );
    }
}

/// <summary>The call with which the API servers read each 10,000 keys of a list.</summary>
internal enum Listing
{
    /// <summary>Range, as Kubernetes does before 1.37.</summary>
    Pages,

    /// <summary>RangeStream, which etcd has since 3.7.</summary>
    Stream,
}
