using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>Tests duration flags with huge values that mean "forever", and with values that turn a limit off.</summary>
[Trait("Tier", "e2e")]
public sealed class LongTimeFlagsTests(OneMember member)
{
    [Theory]
    [InlineData("--dial-timeout=0s")]
    [InlineData("--dial-timeout=-1s")]
    [InlineData("--dial-timeout=2562047h")]
    [InlineData("--command-timeout=2562047h")]
    [InlineData("--keepalive-time=2562047h")]
    [InlineData("--keepalive-timeout=128s")]
    [InlineData("--keepalive-timeout=2562047h")]
    [InlineData("--keepalive-timeout=1ms")]
    public async Task Duration_ThatGoCanSay_Works(string flag)
    {
        var run = new CtlRun();
        (await run.RunAsync("--endpoints", member.Endpoint, flag, "put", "long", "1")).Should().Be(0);
        (await run.RunAsync("--endpoints", member.Endpoint, flag, "get", "long", "--stream")).Should().Be(0);
        (run.Output, run.Errors).Should().Be(("OK\nlong\n1\n", ""));
    }

    [Theory]
    [InlineData("0s")]
    [InlineData("-1s")]
    [InlineData("-1ms")]
    public async Task CommandTimeout_ThatHasPassed_IsNoEternity(string limit)
    {
        var run = new CtlRun();
        (await run.RunAsync("--endpoints", member.Endpoint, "--command-timeout", limit, "get", "long")).Should().Be(1);
        (await run.RunAsync("--endpoints", member.Endpoint, "--command-timeout", limit, "get", "long", "--stream"))
            .Should()
            .Be(1);
        run.Errors.Should().Be("Error: context deadline exceeded\nError: context deadline exceeded\n");
    }

    /// <summary>A server does not sort a streamed range as a whole, so kvctl must sort these 15 keys itself.</summary>
    [Fact]
    public async Task Stream_WithASortTarget_IsSortedAsWithoutIt()
    {
        var run = new CtlRun();
        for (var number = 0; number < 15; number++)
            (await run.RunAtAsync(member.Endpoint, "put", $"sorted/{number:d2}", $"{20 - number}")).Should().Be(0);
        foreach (var target in new[] { "VALUE", "MODIFY", "CREATE", "VERSION", "KEY" })
        {
            var one = new CtlRun();
            var other = new CtlRun();
            (await one.RunAtAsync(member.Endpoint, "get", "--prefix", "sorted/", "--sort-by", target)).Should().Be(0);
            (await other.RunAtAsync(member.Endpoint, "get", "--prefix", "sorted/", "--sort-by", target, "--stream"))
                .Should()
                .Be(0);
            other.Output.Should().Be(one.Output);
        }
    }
}
