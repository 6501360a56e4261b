namespace KvStore.Benchmarks;

/// <summary>The options of `bench overload`. With the defaults it takes about three minutes.</summary>
internal sealed record OverloadOptions(Lineup Servers)
{
    private const string Usage =
        "--members N --seconds S --value-bytes N --connections N --callers N --crowd N --rounds N --tls --crowd-only "
        + Lineup.Usage;

    public int Members { get; init; } = 3;

    /// <summary>The length of each step.</summary>
    public int Seconds { get; init; } = 10;

    /// <summary>The size of a pod.</summary>
    public int ValueBytes { get; init; } = 10_000;

    /// <summary>A cluster of Kubernetes usually has three API servers.</summary>
    public int Connections { get; init; } = 3;

    /// <summary>The callers of the closed loop that finds the limit.</summary>
    public int Callers { get; init; } = 300;

    /// <summary>The callers of a second closed loop, which are far more than the cluster needs to be busy.</summary>
    public int Crowd { get; init; } = 4000;

    /// <summary>False: only the two closed loops run.</summary>
    public bool HasSchedules { get; init; } = true;

    public int Rounds { get; init; } = 1;

    public bool UsesTls { get; init; }

    public static OverloadOptions Parse(string server, IReadOnlyList<string> arguments)
    {
        var options = new OverloadOptions(new Lineup(server));
        var words = new OptionWords(arguments);
        while (words.NextName() is { } name)
        {
            options = name switch
            {
                "--members" => options with { Members = words.Number(1, 9) },
                "--seconds" => options with { Seconds = words.Number(1, 3600) },
                "--value-bytes" => options with { ValueBytes = words.Number(PutBodies.ValueBytesMin, 1_000_000) },
                "--connections" => options with { Connections = words.Number(1, 100) },
                "--callers" => options with { Callers = words.Number(1, 100_000) },
                "--rounds" => options with { Rounds = words.Number(1, 100) },
                "--tls" => options with { UsesTls = true },
                "--crowd" => options with { Crowd = words.Number(1, 100_000) },
                "--crowd-only" => options with { HasSchedules = false },
                _ => options with { Servers = options.Servers.With(name, words) ?? throw words.Unknown(Usage) },
            };
        }

        return options;
    }
}
