using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Compares the verdicts of <see cref="CertificateCheck"/> with a table of Go's verdicts on the same certificates.
/// KVSTORE_REWRITE=1 regenerates the table from a real etcd.
/// </summary>
public sealed class ChainVerdictTests
{
    private const string Table = "tests/KvStore.Grpc.Tests/Tls/Chains/testdata/verdicts.txt";

    [Fact]
    public async Task Chains_OfAllKinds_AreJudgedAsByGo()
    {
        var cases = Enumerable.Range(0, ChainCase.Count).Select(ChainCase.Of).ToList();
        var path = Path.Combine(Checkout.Root, Table);
        if (Environment.GetEnvironmentVariable("KVSTORE_REWRITE") == "1")
            await File.WriteAllLinesAsync(path, await EtcdVerdicts.AskAsync(cases));
        var wrong = cases
            .Zip(await File.ReadAllLinesAsync(path))
            .Where(pair => Line(pair.First) != pair.Second.Split(" | ")[0])
            .ToList();
        wrong
            .Count.Should()
            .Be(
                0,
                string.Join(
                    '\n',
                    wrong.Take(40).Select(pair => $"{pair.First.Number}: {Refusal(pair.First)}\n  Go: {pair.Second}")
                )
            );
    }

    [Fact]
    public void Certificates_WithOneByteChanged_LetNobodyIn()
    {
        var made = ChainCase.Of(ChainCase.Plain);
        Refusal(made).Should().BeNull();
        var prng = new Prng(15);
        for (var i = 0; i < made.Sent.Count; i++)
        {
            var whole = made.Sent[i];
            for (var at = 0; at < whole.Length; at++)
            {
                made.Sent[i] = [.. whole];
                made.Sent[i][at] ^= (byte)(1 + prng.Below(255));
                (Refusal(made) is not null).Should().BeTrue($"certificate {i} is accepted with another byte at {at}");
            }

            made.Sent[i] = whole;
        }
    }

    private static string Line(ChainCase made) => $"{(Refusal(made) is null ? "accepted" : "refused")}: {made.Story}";

    private static string? Refusal(ChainCase made)
    {
        try
        {
            var sent = made.Sent.Select(der => CertificateFacts.Read(der)).ToList();
            var trusted = new TrustedCertificates(made.Trusted.Select(der => CertificateFacts.Read(der)));
            return CertificateCheck.Refusal(
                sent[0],
                sent[1..],
                trusted,
                revoked: null,
                CertificateRole.Client,
                host: null,
                DateTimeOffset.UtcNow
            );
        }
        catch (InvalidDataException unreadable)
        {
            return unreadable.Message;
        }
    }
}
