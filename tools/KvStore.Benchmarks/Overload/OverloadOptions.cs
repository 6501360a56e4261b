using System.Globalization;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>The options of `bench overload`. With the defaults it takes about three minutes.</summary>
internal sealed record OverloadOptions(string ServerPath)
{
    private const string Usage =
        "--members N --seconds S --value-bytes N --connections N --callers N --rounds N --tls "
        + "[--etcd PATH | --earlier PATH | --alone]";

    public int Members { get; init; } = 3;

    /// <summary>The length of each step.</summary>
    public int Seconds { get; init; } = 10;

    /// <summary>The size of a pod.</summary>
    public int ValueBytes { get; init; } = 10_000;

    /// <summary>A cluster of Kubernetes usually has three API servers.</summary>
    public int Connections { get; init; } = 3;

    /// <summary>The callers of the closed loop that finds the limit.</summary>
    public int Callers { get; init; } = 300;

    public int Rounds { get; init; } = 1;

    public bool UsesTls { get; init; }

    /// <summary>The program of the other side. Null for the etcd that was fetched.</summary>
    public string? OtherProgram { get; init; }

    public IReadOnlyList<Side> Sides { get; init; } = [Side.Ours, Side.Etcd];

    public string ProgramOf(Side side) => side == Side.Ours ? ServerPath : OtherProgram ?? Checkout.Etcd;

    public static OverloadOptions Parse(string server, IReadOnlyList<string> arguments)
    {
        var options = new OverloadOptions(server);
        var words = new Queue<string>(arguments);
        while (words.TryDequeue(out var name))
        {
            string Text() =>
                words.TryDequeue(out var text) ? text : throw new ArgumentException($"{name} needs a value");
            int Number(int min, int max)
            {
                var text = Text();
                return
                    int.TryParse(text, CultureInfo.InvariantCulture, out var number) && number >= min && number <= max
                    ? number
                    : throw new ArgumentException($"{name} needs a whole number from {min} to {max}, not '{text}'");
            }

            options = name switch
            {
                "--members" => options with { Members = Number(1, 9) },
                "--seconds" => options with { Seconds = Number(1, 3600) },
                "--value-bytes" => options with { ValueBytes = Number(PutBodies.ValueBytesMin, 1_000_000) },
                "--connections" => options with { Connections = Number(1, 100) },
                "--callers" => options with { Callers = Number(1, 100_000) },
                "--rounds" => options with { Rounds = Number(1, 100) },
                "--tls" => options with { UsesTls = true },
                "--etcd" or "--earlier" => options with { OtherProgram = Text() },
                "--alone" => options with { Sides = [Side.Ours] },
                _ => throw new ArgumentException($"unknown argument {name}; known: {Usage}"),
            };
        }

        return options;
    }
}
