using KvStore.Load;

namespace KvStore.Benchmarks;

/// <summary>The options of `bench kubernetes`. A trial takes three periods, and the time of its fill.</summary>
internal sealed record KubernetesOptions(Lineup Servers)
{
    private const string Usage =
        "--from NODES --etcd-from NODES --earlier-from NODES --least NODES --most NODES --growth PERCENT --steps N "
        + $"--period SECONDS --warm-up SECONDS --rounds N --lists pages|stream {Lineup.Usage}";

    /// <summary>The first size for KvStore, and for each other server that has no first size of its own.</summary>
    public int From { get; init; } = 1000;

    public int? EtcdFrom { get; init; }

    public int? EarlierFrom { get; init; }

    public int Least { get; init; } = 100;

    public int Most { get; init; } = 50_000;

    /// <summary>By how much the search raises a size that passed, until a size fails.</summary>
    public int GrowthPercent { get; init; } = 100;

    /// <summary>How often the search halves the gap between a size that passed and one that failed.</summary>
    public int Steps { get; init; } = 2;

    /// <summary>The trials of each server at one common size, for the costs. Those of the search count.</summary>
    public int Rounds { get; init; } = 3;

    /// <summary>How all servers are listed.</summary>
    public Listing Listing { get; init; } = Listing.Pages;

    /// <summary>A fifth of Kubernetes' own, which would make the search take half a day.</summary>
    public TimeSpan Period { get; init; } = TimeSpan.FromMinutes(1);

    public TimeSpan Duration => Period * KubernetesPlan.UsualPeriods;

    public TimeSpan WarmUp => OtherWarmUp ?? (Period / 2);

    /// <summary>Null for half a period. Another warm-up is for experiments: its sizes do not count.</summary>
    public TimeSpan? OtherWarmUp { get; init; }

    public int FromOf(Side side) =>
        side switch
        {
            Side.Etcd => EtcdFrom ?? From,
            Side.Earlier => EarlierFrom ?? From,
            _ => From,
        };

    public static KubernetesOptions Parse(string server, IReadOnlyList<string> arguments)
    {
        var options = new KubernetesOptions(new Lineup(server));
        var words = new OptionWords(arguments);
        int Nodes() => words.Number(1, KubernetesModel.NodesMax);
        Listing Lists() => Enum.Parse<Listing>(words.OneOf("pages", "stream"), ignoreCase: true);
        while (words.NextName() is { } name)
        {
            options = name switch
            {
                "--from" => options with { From = Nodes() },
                "--etcd-from" => options with { EtcdFrom = Nodes() },
                "--earlier-from" => options with { EarlierFrom = Nodes() },
                "--least" => options with { Least = Nodes() },
                "--most" => options with { Most = Nodes() },
                "--growth" => options with { GrowthPercent = words.Number(1, 1000) },
                "--steps" => options with { Steps = words.Number(0, 20) },
                "--period" => options with { Period = TimeSpan.FromSeconds(words.Number(1, 3600)) },
                "--warm-up" => options with { OtherWarmUp = TimeSpan.FromSeconds(words.Number(1, 3600)) },
                "--rounds" => options with { Rounds = words.Number(0, 100) },
                "--lists" => options with { Listing = Lists() },
                _ => options with { Servers = options.Servers.With(name, words) ?? throw words.Unknown(Usage) },
            };
        }

        return options.Servers.Sides.Select(options.FromOf).All(from => options.Least <= from && from <= options.Most)
            ? options
            : throw new ArgumentException(
                $"each first size must be between --least ({options.Least}) and --most ({options.Most})"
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
