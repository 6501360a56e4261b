using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>A cloud volume without burst credit. The defaults are those of Amazon's gp3.</summary>
internal sealed record VolumeModel
{
    /// <summary>
    /// The volume of every member that this process measures, or null for the machine's disk. It is set once, from the
    /// command line.
    /// </summary>
    public static VolumeModel? OfMembers { get; set; }

    public string FileSystem { get; init; } = "ext4";

    public int MegabytesPerSecond { get; init; } = 125;

    public int Iops { get; init; } = 3000;

    public int LatencyMicros { get; init; } = 500;

    /// <summary>The size in GiB. Each block that was ever written takes memory.</summary>
    public int Gigabytes { get; init; } = 4;

    /// <summary>Separates the options for volumes from a benchmark's own. Without any, there is no model.</summary>
    public static (VolumeModel? Model, string[] Others) Parse(IEnumerable<string> arguments)
    {
        VolumeModel? model = null;
        List<string> others = [];
        var words = new OptionWords(arguments);
        while (words.NextName() is { } name)
        {
            if (name.StartsWith("--volume", StringComparison.Ordinal))
                model = (model ?? new VolumeModel()).With(name, words);
            else
                others.Add(name);
        }

        return (model, [.. others]);
    }

    public override string ToString() =>
        Invariant($"{FileSystem}, {Gigabytes} GiB, {MegabytesPerSecond} MB/s, {Iops:N0} IOPS, {LatencyMicros} µs");

    private VolumeModel With(string name, OptionWords words) =>
        name switch
        {
            "--volume" => this with { FileSystem = words.OneOf("ext4", "xfs") },
            "--volume-mbps" => this with { MegabytesPerSecond = words.Number(1, 10_000) },
            "--volume-iops" => this with { Iops = words.Number(1, 1_000_000) },
            "--volume-micros" => this with { LatencyMicros = words.Number(1, 1_000_000) },
            "--volume-gigabytes" => this with { Gigabytes = words.Number(1, 1000) },
            _ => throw words.Unknown(
                "--volume ext4|xfs --volume-mbps N --volume-iops N --volume-micros N --volume-gigabytes N"
            ),
        };
}
