namespace KvStore.Server.Tests;

/// <summary>
/// The values that one measure had after each round of a run. Many measures rise and fall, such as the size of the log.
/// So a measure has grown only if its usual late value is well above its highest early value.
/// </summary>
/// <param name="name">The measure, with its unit.</param>
/// <param name="slack">A rise by this much is no growth, however small the early values were.</param>
internal sealed class Trend(string name, double slack)
{
    private const double NoiseFactor = 1.15;

    /// <summary>A round without a value counts as zero, as for a kind of file that did not exist then.</summary>
    private readonly Dictionary<int, double> _byRound = [];

    public void Add(int round, double value) => _byRound[round] = value;

    public bool HasGrown(int rounds) => Late(rounds) > (Early(rounds) * NoiseFactor) + slack;

    public string Describe(int rounds) =>
        $"{(HasGrown(rounds) ? "GREW" : "flat")} {name}: early {Early(rounds):0.##}, late {Late(rounds):0.##}"
        + $" ({string.Join(' ', Values(rounds).Select(static value => $"{value:0.##}"))})";

    private static int Third(int rounds) => Math.Max(rounds / 3, 1);

    private double Early(int rounds) => Values(rounds).Take(Third(rounds)).Max();

    /// <summary>The median of the last third.</summary>
    private double Late(int rounds) =>
        Values(rounds).TakeLast(Third(rounds)).Order().ElementAt((Third(rounds) - 1) / 2);

    private IEnumerable<double> Values(int rounds) =>
        Enumerable.Range(0, rounds).Select(round => _byRound.GetValueOrDefault(round));
}
