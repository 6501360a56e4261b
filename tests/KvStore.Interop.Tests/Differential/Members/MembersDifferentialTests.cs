using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// One seeded sequence over two clusters of three to five members each, which come, go, are promoted and killed, with
/// authentication on and off. KVSTORE_DIFFERENTIAL and KVSTORE_SEED as in <see cref="DifferentialTests"/>; a step is
/// one request or one scene.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class MembersDifferentialTests(ITestOutputHelper output)
{
    [Fact]
    public async Task RandomStepsOfAClusterOfThree_GetEtcdsAnswers()
    {
        var steps = Asked.Requests(96);
        var seed = Asked.Seed;
        using var clusters = new TwinClusters([Checkout.Etcd, Asked.Program]);
        await clusters.StartAsync();
        var mix = new MembersMix(clusters, seed);
        await mix.BeginAsync();
        try
        {
            for (var i = 0; i < steps; i++)
                await mix.StepAsync(i);
        }
        catch (TimeoutException)
        {
            // Clusters that have parted do not come to rest: where they parted says more.
            mix.Comparison.Differences.AssertNone();
            throw;
        }

        output.WriteLine($"seed {seed}, {steps} steps: {mix.Summary}");
        mix.Comparison.Differences.AssertNone();
        // C18: a run in which nothing was granted, or nothing refused, compares nothing.
        mix.Comparison.Answered.Should()
            .BeGreaterThan(steps / 4, $"{mix.Comparison.Answered} of {steps} were granted");
        mix.Comparison.Refused.Should().BeGreaterThan(steps / 10, $"{mix.Comparison.Refused} of {steps} were refused");
        mix.Scenes.Should().HaveCount(6);
    }
}
