using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>kvctl is given two scripted members, of which one is cut off from its peers.</summary>
[Trait("Tier", "e2e")]
public sealed class LeaderlessCtlTests
{
    /// <summary>kvctl begins at a random endpoint, so the member that is cut off is listed this many times.</summary>
    private const int Repeats = 4;

    [Theory]
    [InlineData("put key value")]
    [InlineData("get key")]
    public async Task Command_LeavesTheMemberThatIsCutOff(string line)
    {
        var cutOff = new LeaderScript();
        var sound = new LeaderScript { HasLeader = true };
        await using var first = await ScriptedMember.StartAsync(cutOff.Script);
        await using var second = await ScriptedMember.StartAsync(sound.Script);
        var endpoints = string.Join(',', Enumerable.Repeat(first.Endpoint, Repeats).Append(second.Endpoint));

        var runs = 0;
        while (cutOff.Refused + cutOff.Served == 0)
        {
            var result = await ChildProcess.RunAsync(Checkout.Ctl, [.. CtlWords.At(endpoints), .. line.Split(' ')]);
            result.ExitCode.Should().Be(0, result.ToString());
            (++runs).Should().BeLessThan(50, "some run must begin at the member that is cut off");
        }

        (sound.Served, cutOff.Served).Should().Be((runs, 0));
    }
}
