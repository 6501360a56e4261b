using System.Diagnostics;
using System.Globalization;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Replaces each of three members in turn under load. Each round kills one process with -9 at a random moment: the
/// command, the old member, the new one, or the leader. The killed process is restarted, and the command repeated. It
/// always ends with three voters that hold everything acknowledged. KVSTORE_REPLACEMENTS sets the number of rounds (20
/// in the acceptance run), KVSTORE_SEED the moments.
/// </summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "e2e")]
public sealed class ReplaceKillTests(ITestOutputHelper output)
{
    private const int Writers = 20;
    private const int PutsPerSecond = 400;
    private const int PutsBetween = 200;

    /// <summary>A kill comes after a random number of puts, up to about as many as a whole replacement takes.</summary>
    private const int KilledAfterPutsMax = 500;

    private static readonly TimeSpan _gapMax = TimeSpan.FromSeconds(3);

    [Fact]
    public async Task SomebodyKilledDuringAReplacement_EndsWithThreeMembersThatHoldEverything()
    {
        var rounds = Number("KVSTORE_REPLACEMENTS", 4);
        var chance = new Random(Number("KVSTORE_SEED", 1));
        using var cluster = await ProcessCluster.StartWithTlsAsync(3);
        var acknowledged = new Dictionary<string, long>(StringComparer.Ordinal);
        var replaced = new List<ServerProcess>();
        for (var round = 0; round < rounds; round++)
        {
            var victim = (ReplacementVictim)(round % 4);
            // Half of the rounds replace the leader itself, and the other rounds replace a random member.
            var old = chance.Next(2) == 0 ? await cluster.LeaderAsync() : cluster.Members[chance.Next(3)];
            using var channel = cluster.Connect(cluster.Members);
            using var load = new PutLoad(
                channel,
                Writers,
                PutsPerSecond,
                string.Create(CultureInfo.InvariantCulture, $"{round:d3}/")
            );
            load.Start();
            await load.UntilAcknowledgedAsync(PutsBetween, Timeouts.Usual);
            load.TakeLongestGap();
            var began = Stopwatch.GetTimestamp();
            using var replacement = new Replacement(cluster, old, await cluster.MakeJoinerAsync());
            var story = await replacement.RunAsync(victim, load, chance.Next(KilledAfterPutsMax));
            var took = Stopwatch.GetElapsedTime(began);
            await load.UntilAcknowledgedAsync(PutsBetween, Timeouts.Usual);
            var gap = load.TakeLongestGap();
            await load.StopAsync();
            output.WriteLine(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"round {round + 1}: {old.Name} replaced in {took.TotalMilliseconds:f0} ms, {story}; longest gap {gap.TotalMilliseconds:f0} ms, {load.Acknowledged.Count} acknowledged, {load.Failures} with unknown outcome"
                )
            );
            gap.Should().BeLessThanOrEqualTo(_gapMax, $"round {round + 1}: no put was acknowledged for {gap}");
            await AssertThreeVotersAsync(cluster);
            foreach (var (key, revision) in load.Acknowledged)
                acknowledged.Add(key, revision);
            await cluster.AssertHoldsAsync(load.Acknowledged);
            replaced.Add(old);
        }

        await cluster.AssertHoldsAsync(acknowledged);
        foreach (var member in replaced)
        {
            // Every replaced member exits by itself, even if it was killed and restarted with its old data (C1 in
            // testing/failures.md).
            await member.Process.WaitForExitAsync(Timeouts.Usual);
            member.Process.ExitCode.Should().Be(0);
        }

        output.WriteLine($"{acknowledged.Count} acknowledged, all there; HashKV equal");
    }

    private static async Task AssertThreeVotersAsync(ProcessCluster cluster)
    {
        foreach (var member in cluster.Members)
        {
            member.Process.HasExited.Should().BeFalse($"{member.Name} ended: {member.Process.Errors}");
            using var channel = cluster.Connect(member);
            var members = (await channel.MembersAsync()).Members;
            members
                .Select(static other => other.Name)
                .Order()
                .Should()
                .Equal(cluster.Members.Select(static other => other.Name).Order());
            members.Should().NotContain(static other => other.IsLearner);
        }
    }

    private static int Number(string variable, int otherwise) =>
        int.Parse(
            Environment.GetEnvironmentVariable(variable) ?? otherwise.ToString(CultureInfo.InvariantCulture),
            CultureInfo.InvariantCulture
        );
}
