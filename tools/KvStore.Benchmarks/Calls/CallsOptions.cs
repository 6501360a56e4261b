using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>The options of `bench calls`.</summary>
internal sealed record CallsOptions(Lineup Servers)
{
    private const string Usage = "--only TEXT --rounds N --members N --no-tls --keys N --value-bytes N " + Lineup.Usage;

    private const int KeysDefault = 10_000;

    /// <summary>The longest text of a list, that of `get -w fields`, must fit into one string.</summary>
    private const long ListBytesMax = 200_000_000;

    /// <summary>Only the rows whose name contains this text are run.</summary>
    public string Only { get; init; } = "";

    public int Rounds { get; init; } = 3;

    public int Members { get; init; } = 3;

    public bool UsesTls { get; init; } = true;

    /// <summary>The keys of a list. The crowds of watchers, leases and contenders are fractions of this.</summary>
    public int Keys { get; init; } = KeysDefault;

    public int ValueBytes { get; init; } = 256;

    /// <summary>A turn that takes longer has failed. With the defaults, the longest takes a few seconds.</summary>
    public TimeSpan TurnLimit => TimeSpan.FromMinutes(1 + (Keys / 20_000) + (ListBytes / 20_000_000));

    private long ListBytes => (long)Keys * ValueBytes;

    public static CallsOptions Parse(string server, IReadOnlyList<string> arguments)
    {
        var options = new CallsOptions(new Lineup(server));
        var words = new OptionWords(arguments);
        while (words.NextName() is { } name)
        {
            options = name switch
            {
                "--only" => options with { Only = words.Text() },
                "--rounds" => options with { Rounds = words.Number(1, 100) },
                "--members" => options with { Members = words.Number(1, 9) },
                "--no-tls" => options with { UsesTls = false },
                "--keys" => options with { Keys = words.Number(100, 1_000_000) },
                "--value-bytes" => options with { ValueBytes = words.Number(1, 1_000_000) },
                _ => options with { Servers = options.Servers.With(name, words) ?? throw words.Unknown(Usage) },
            };
        }

        return options.ListBytes <= ListBytesMax
            ? options
            : throw new ArgumentException(Invariant($"--keys times --value-bytes may be at most {ListBytesMax:N0}"));
    }

    /// <summary>How often a turn repeats a call. A small store gets fewer calls, for a quick trial.</summary>
    public int Repeats(int usual) => (int)Math.Clamp((long)usual * Keys / KeysDefault, 1, usual);
}
