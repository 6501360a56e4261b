using System.Globalization;

namespace KvStore.Server.Tests;

/// <summary>
/// Wipes members of clusters of three at random moments, under a writer, with partitions and kills. Each cluster is
/// wiped during its first start, then one member at a time, and at last two or three members. KVSTORE_WIPES sets the
/// number of wipes (200 in the acceptance run), KVSTORE_SEED the victims and the moments.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class WipeTests(ITestOutputHelper output)
{
    [Fact]
    public async Task MembersWipedAtAnyMoment_LoseNoWriteOrWait_AndNeverFormTwoClusters()
    {
        var size = Environment.GetEnvironmentVariable("KVSTORE_WIPES");
        var wipesLeft = Number(size ?? "4");
        // A long run (KVSTORE_WIPES) uses a short election timeout, because it has the machine to itself and spends
        // most of its time waiting for such timeouts.
        var electionMillis = size is null ? AutoCluster.ElectionMillisWhenBusy : 250;
        var chance = new Random(Number(Environment.GetEnvironmentVariable("KVSTORE_SEED") ?? "1"));
        while (wipesLeft > 0)
        {
            using var cluster = await AutoCluster.MakeAsync(members: 3, founders: 3, electionMillis);
            await using var rounds = new WipeRounds(cluster, chance, output);
            await rounds.WipeDuringTheFirstStartAsync();
            while (rounds.Serves && rounds.Wipes < wipesLeft - 2 && chance.Next(12) > 0)
                await rounds.WipeOneAsync();
            if (rounds.Serves)
                await rounds.WipeSeveralAsync();
            wipesLeft -= rounds.Wipes;
        }
    }

    private static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);
}
