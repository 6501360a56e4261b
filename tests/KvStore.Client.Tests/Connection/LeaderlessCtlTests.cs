using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>kvctl is given two scripted members, of which one is cut off from its peers.</summary>
[Trait("Tier", "e2e")]
public sealed class LeaderlessCtlTests
{
    /// <summary>
    /// Longer than kvctl's start on a busy machine plus its own timeout, so a failure shows its error.
    /// </summary>
    private static readonly TimeSpan _runTimeMax = TimeSpan.FromMinutes(2);

    [Theory]
    [InlineData("put key value")]
    [InlineData("get key")]
    public async Task Command_LeavesTheMemberThatIsCutOff(string line)
    {
        LeaderScript[] scripts = [new(), new()];
        LeaderScript? cutOff = null;
        // kvctl begins at a random endpoint, so the member that it calls first plays the one that is cut off.
        foreach (var script in scripts)
        {
            script.OnCall = () =>
            {
                Interlocked.CompareExchange(ref cutOff, script, null);
                script.HasLeader = script != cutOff;
            };
        }

        await using var first = await ScriptedMember.StartAsync(scripts[0].Script);
        await using var second = await ScriptedMember.StartAsync(scripts[1].Script);
        string[] words = [.. CtlWords.At($"{first.Endpoint},{second.Endpoint}"), .. line.Split(' ')];

        var result = await ChildProcess.RunAsync(Checkout.Ctl, words, limit: _runTimeMax);

        result.ExitCode.Should().Be(0, result.ToString());
        var sound = scripts.Single(script => script != cutOff);
        (sound.Served, cutOff!.Served).Should().Be((1, 0));
        cutOff.Refused.Should().BePositive();
    }
}
