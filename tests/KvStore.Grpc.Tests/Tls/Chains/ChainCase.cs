using KvStore.Primitives;

namespace KvStore.Grpc.Tests;

/// <summary>
/// A client's certificate chain, and the certificates that the server trusts. The first cases put each fault at each
/// position of a chain. Later cases combine random faults, seeded by the case's number. The same number gives the same
/// case, with fresh keys.
/// </summary>
internal sealed class ChainCase
{
    public const int Count = 700;

    /// <summary>The number of a test case whose certificate chain the server accepts.</summary>
    public const int Plain = 2 + (3 * Depth);

    private const int Depth = 3; // A chain has a root, an intermediate CA and a client.

    private readonly List<string> _story = [];
    private readonly List<Blueprint> _prints = [];

    private ChainCase(int number) => Number = number;

    public int Number { get; }

    /// <summary>The text that describes this certificate chain in the table of expected results.</summary>
    public string Story => string.Join("; ", _story);

    public List<byte[]> Trusted { get; } = [];

    /// <summary>The certificates that the client sends, starting with its own.</summary>
    public List<byte[]> Sent { get; } = [];

    public TestKey Key => _prints[^1].Key;

    public static ChainCase Of(int number)
    {
        var made = new ChainCase(number);
        if (number < Faults.All.Count * Depth)
            made.Build(Depth, "root", (number % Depth, Faults.All[number / Depth]));
        else
            made.BuildAny(new Prng((ulong)number));
        return made;
    }

    private void BuildAny(Prng prng)
    {
        var depth = 1 + prng.Below(4);
        var faults = Enumerable
            .Range(0, prng.Below(4))
            .Select(_ => (prng.Below(depth), Faults.All[prng.Below(Faults.All.Count)]))
            .ToArray();
        string[] trusts = ["root", "root", "root", "issuer", "issuer", "client", "stranger", "root and issuer"];
        Build(depth, trusts[prng.Below(trusts.Length)], faults);
        switch (prng.Below(8))
        {
            case 0 when Sent.Count > 1:
                Sent.RemoveAt(1 + prng.Below(Sent.Count - 1));
                _story.Add("a CA is not sent");
                break;
            case 1 when Sent.Count > 2:
                Sent.Reverse(1, Sent.Count - 1);
                _story.Add("sent in another order");
                break;
            case 2:
                Sent.AddRange(Sent.Skip(1).Append(Trusted[0]).ToArray());
                _story.Add("sent twice, with a trusted one");
                break;
        }
    }

    private void Build(
        int depth,
        string trusts,
        params (int Place, (string Name, Action<Blueprint> Apply) Fault)[] faults
    )
    {
        _story.Add($"{depth} deep, trusts {trusts}");
        for (var i = 0; i < depth; i++)
            _prints.Add(Sound(i, isClient: i == depth - 1));
        string[] places =
        [
            .. Enumerable
                .Range(0, depth)
                .Select(i =>
                    i == depth - 1 ? "client"
                    : i == 0 ? "root"
                    : $"CA {i}"
                ),
        ];
        foreach (var (place, (name, apply)) in faults)
        {
            // Go's server does not start if it cannot parse a trusted certificate. So neither a trusted certificate nor
            // its issuer, whose name it contains, may be made unreadable.
            if (
                name.StartsWith("unreadable", StringComparison.Ordinal)
                && (IsTrusted(place, depth, trusts) || IsTrusted(place + 1, depth, trusts))
            )
                continue;
            apply(_prints[place]);
            _story.Add($"{places[place]}: {name}");
        }

        var signed = _prints.Select((print, i) => print.Sign(_prints[Math.Max(i - 1, 0)])).ToList();
        Sent.AddRange(signed.Skip(depth == 1 ? 0 : 1).Reverse());
        var issuer = signed[Math.Max(depth - 2, 0)];
        Trusted.AddRange(
            trusts switch
            {
                "root" => [signed[0]],
                "issuer" => [issuer],
                "client" => [signed[^1]],
                "stranger" => [Stranger()],
                _ => [signed[0], issuer],
            }
        );
    }

    private static bool IsTrusted(int place, int depth, string trusts) =>
        trusts switch
        {
            "root" => place == 0,
            "issuer" => place == Math.Max(depth - 2, 0),
            "client" => place == depth - 1,
            "stranger" => false,
            _ => place == 0 || place == Math.Max(depth - 2, 0),
        };

    private byte[] Stranger()
    {
        var print = Sound(0, isClient: false);
        print.KeyName = "p256-9";
        return print.Sign(print);
    }

    private Blueprint Sound(int place, bool isClient)
    {
        var print = new Blueprint
        {
            Serial = [(byte)(1 + place), (byte)(Number >> 8), (byte)Number],
            KeyName = $"p256-{place}",
            // One server trusts the roots of all cases, so no two cases may have a name in common.
            Subject = TestNames.Subject((TestNames.Organization, "tests"), (TestNames.CommonName, $"{Number}-{place}")),
        };
        if (isClient)
            print.Set("2.5.29.17", false, TestNames.Alternative("dns:a.example.com", "ip:10.1.2.3"));
        else
            print.Set(
                new System.Security.Cryptography.X509Certificates.X509BasicConstraintsExtension(
                    true,
                    false,
                    0,
                    critical: true
                )
            );
        return print;
    }
}
