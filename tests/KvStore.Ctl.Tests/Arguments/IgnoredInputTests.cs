using KvStore.Testing;

namespace KvStore.Ctl.Tests;

[Trait("Tier", "e2e")]
public sealed class IgnoredInputTests(OneMember member)
{
    [Theory]
    [InlineData("txn", "ver(\"ignored\") > \"-1\" && ver(\"b\") = \"7\"\n\n\n\n", "&& ver(\\\"b\\\") = \\\"7\\\"")]
    [InlineData("txn", "\nput ignored New York\n\n\n", "York")]
    [InlineData("txn", "\nget ignored ignoree third\n\n\n", "third")]
    [InlineData("txn", "\nput ignored 'open\n\n\n", "'")]
    [InlineData("txn", "\n\n\nput ignored late\n\n", "put ignored late")]
    [InlineData("put ignored New York City", "", "York City")]
    [InlineData("get ignored ignoree third", "", "third")]
    [InlineData("member list m1", "", "m1")]
    [InlineData("endpoint health m2", "", "m2")]
    public async Task Input_ThatIsDropped_IsNamedInAWarning(string command, string input, string ignored)
    {
        var run = new CtlRun { Input = new StringReader(input) };

        (await run.RunAtAsync(member.Endpoint, command.Split(' '))).Should().Be(0, run.Errors);

        run.Errors.Should().Contain($"\"ignored\":\"{ignored}\"}}\n");
    }

    [Theory]
    [InlineData("watch -i", "watch a b c\n", "b c")]
    [InlineData("watch -i key", "", "key")]
    public async Task Watch_WarnsOfDroppedArguments(string command, string input, string ignored)
    {
        var run = new CtlRun { Input = new StringReader(input) };

        await run.RunAtAsync(member.Endpoint, command.Split(' '));

        run.Errors.Should().Contain($"\"ignored\":\"{ignored}\"}}\n");
    }

    [Theory]
    [InlineData("ver(\"ignored\") > \"-1\" \r\n\r\nput ignored \"New York\"\r\n\r\n\r\n\r\n \r\n")]
    [InlineData("\nput ignored it's\nget 'a b' \"c\\\"d\"\n\n\n")]
    public async Task Txn_ThatIsUsedWhole_HasNoWarning(string input)
    {
        var run = new CtlRun { Input = new StringReader(input) };

        (await run.RunAtAsync(member.Endpoint, "txn")).Should().Be(0);

        run.Errors.Should().BeEmpty();
    }

    [Theory]
    [InlineData("\nput ignored v\n\nget ignored\n", "failure requests")]
    [InlineData("\nput ignored v", "success requests")]
    public async Task Txn_ThatEndsEarly_NamesTheMissingEmptyLine(string input, string list)
    {
        var run = new CtlRun { Input = new StringReader(input) };

        (await run.RunAtAsync(member.Endpoint, "txn")).Should().Be(3);

        run.Errors.Should().Match($"*an empty line is missing*{list}*\nError: EOF\n");
    }

    [Fact]
    public async Task Txn_WhoseWriterKeepsThePipeOpen_WarnsOfWhatHasArrived_AndEnds()
    {
        using var child = ChildProcess.Start(Checkout.Ctl, [.. CtlWords.At(member.Endpoint), "txn"]);

        await child.Input.WriteAsync("\n\n\nlate\n");
        await child.Input.FlushAsync();

        await child.WaitForExitAsync(Timeouts.Shorter);
        child.Output.Should().Be("SUCCESS\n");
        child.Errors.Should().Contain("\"ignored\":\"late\"");
    }
}
