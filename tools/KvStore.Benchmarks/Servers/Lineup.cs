using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>The servers that take turns in one run. Unless others are named, KvStore meets the fetched etcd.</summary>
internal sealed record Lineup(string OurPath)
{
    public const string Usage = "--etcd PATH --earlier PATH --alone";

    /// <summary>KvStore comes first.</summary>
    public IReadOnlyList<Side> Sides =>
        this switch
        {
            { IsAlone: true } => [Side.Ours],
            { EarlierPath: null } => [Side.Ours, Side.Etcd],
            { EtcdPath: null } => [Side.Ours, Side.Earlier],
            _ => [Side.Ours, Side.Etcd, Side.Earlier],
        };

    private string? EtcdPath { get; init; }

    private string? EarlierPath { get; init; }

    private bool IsAlone { get; init; }

    public static string NameOf(Side side) =>
        side switch
        {
            Side.Ours => "KvStore",
            Side.Etcd => "etcd",
            _ => "earlier",
        };

    /// <summary>Null if the option is not one of <see cref="Usage"/>.</summary>
    public Lineup? With(string name, OptionWords words) =>
        name switch
        {
            "--etcd" => this with { EtcdPath = words.Text() },
            "--earlier" => this with { EarlierPath = words.Text() },
            "--alone" => this with { IsAlone = true },
            _ => null,
        };

    public string ProgramOf(Side side) =>
        side switch
        {
            Side.Ours => OurPath,
            Side.Etcd => EtcdPath ?? Checkout.Etcd,
            _ => EarlierPath!,
        };

    /// <summary>The order changes every round, so that no side always has the warmer machine.</summary>
    public IEnumerable<Side> Turns(int round) => round % 2 == 0 ? Sides : Sides.Reverse();

    /// <summary>The machine and the servers' versions, as a list in Markdown.</summary>
    public string Describe()
    {
        var versions = Sides.Select(side => $"{NameOf(side)}: {ServerProgram.Of(ProgramOf(side)).VersionLine}");
        return string.Concat(Machine.Lines().Concat(versions).Select(static line => $"- {line}\n"));
    }
}
