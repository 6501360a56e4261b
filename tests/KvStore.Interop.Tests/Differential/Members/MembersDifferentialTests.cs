using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Runs one seeded sequence on clusters of etcd and KvStore with three to five members. Members join, leave, are
/// promoted and are killed, with authentication on and off. KVSTORE_DIFFERENTIAL and KVSTORE_SEED work as in
/// <see cref="DifferentialTests"/>. A step is one request or one scenario, such as a kill.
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
            // Clusters that have diverged never settle, so report their differences instead of the timeout.
            mix.Comparison.Differences.AssertNone();
            throw;
        }

        output.WriteLine($"seed {seed}, {steps} steps: {mix.Summary}");
        mix.Comparison.Differences.AssertNone();
        // A run proves little unless enough requests were accepted and enough were refused (C18 in
        // testing/failures.md).
        mix.Comparison.Answered.Should()
            .BeGreaterThan(steps / 4, $"{mix.Comparison.Answered} of {steps} were granted");
        mix.Comparison.Refused.Should().BeGreaterThan(steps / 10, $"{mix.Comparison.Refused} of {steps} were refused");
        mix.Scenes.Should().HaveCount(6);
    }
}
