namespace KvStore.Benchmarks;

/// <summary>The options of `bench disk`. With the defaults, a round takes about a minute for each server.</summary>
internal sealed record DiskOptions(Lineup Servers)
{
    /// <summary>The size of a pod.</summary>
    public const int ValueBytes = 10_000;

    private const string Usage =
        $"--members N --seconds S --rounds N --store-megabytes N --callers N --rate N {Lineup.Usage}";

    public int Members { get; init; } = 1;

    /// <summary>The length of each of the two steps.</summary>
    public int Seconds { get; init; } = 24;

    public int Rounds { get; init; } = 1;

    /// <summary>The size of the values that are written first, and then overwritten.</summary>
    public int StoreMegabytes { get; init; } = 100;

    /// <summary>The callers of the closed loop that finds the best rate.</summary>
    public int Callers { get; init; } = 200;

    /// <summary>The rate of the fixed schedule. Null for half of each server's best rate.</summary>
    public int? PerSecond { get; init; }

    /// <summary>
    /// The first interval of a step ends by noting a revision, and the next three with a compaction. Half an interval
    /// remains for the work of the last compaction.
    /// </summary>
    public TimeSpan CompactionInterval => TimeSpan.FromSeconds(Seconds / 4.5);

    /// <summary>Adds room for the store, and for the copy of it that a merge may write.</summary>
    public VolumeModel Enlarged(VolumeModel model) =>
        model with
        {
            Gigabytes = model.Gigabytes + (2 * StoreMegabytes / 1000),
        };

    public static DiskOptions Parse(string server, IReadOnlyList<string> arguments)
    {
        var options = new DiskOptions(new Lineup(server));
        var words = new OptionWords(arguments);
        while (words.NextName() is { } name)
        {
            options = name switch
            {
                "--members" => options with { Members = words.Number(1, 9) },
                "--seconds" => options with { Seconds = words.Number(1, 3600) },
                "--rounds" => options with { Rounds = words.Number(1, 100) },
                "--store-megabytes" => options with { StoreMegabytes = words.Number(1, 100_000) },
                "--callers" => options with { Callers = words.Number(1, 100_000) },
                "--rate" => options with { PerSecond = words.Number(1, 1_000_000) },
                _ => options with { Servers = options.Servers.With(name, words) ?? throw words.Unknown(Usage) },
            };
        }

        return options;
    }
}
