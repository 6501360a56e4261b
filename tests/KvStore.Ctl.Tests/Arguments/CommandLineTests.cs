namespace KvStore.Ctl.Tests;

/// <summary>kvctl parses arguments as Go's pflag does, even where System.CommandLine's own rules differ.</summary>
public sealed class CommandLineTests
{
    [Theory]
    [InlineData("--debug=true", "--user", "--debug=true")]
    [InlineData("--", "--user", "--")]
    [InlineData("", "--user=")]
    [InlineData("", "--user", "")]
    [InlineData("a:b=c", "--user=a:b=c")]
    [InlineData("@file", "--user", "@file")]
    [InlineData("b", "--user=a", "--user", "b")]
    public void Value_OfAFlag_IsTheWholeWord(string expected, params string[] words) =>
        new CtlRun().Parse([.. words, "get", "k"]).Line.GetRequiredValue<string>("--user").Should().Be(expected);

    [Fact]
    public void Word_ThatIsNoFlag_IsAnArgumentAsItIs()
    {
        var call = new CtlRun().Parse(
            "get",
            "--prefix",
            "true",
            "@file",
            "[a]",
            "get",
            "--hex=F",
            "limit=x",
            "",
            "--",
            "--limit=1"
        );
        call.Arguments.Should().Equal("true", "@file", "[a]", "get", "limit=x", "", "--limit=1");
        (call.Line.GetValue<bool>("--prefix"), call.Line.GetValue<bool>("--hex"), call.Line.GetValue<long>("--limit"))
            .Should()
            .Be((true, false, 0L));
    }

    [Theory]
    [InlineData(
        "invalid argument \"x\" for \"--limit\" flag: strconv.ParseInt: parsing \"x\": invalid syntax",
        "get",
        "--limit=x",
        "--dial-timeout=y",
        "--nope"
    )]
    [InlineData(
        "invalid argument \"y\" for \"--dial-timeout\" flag: time: invalid duration \"y\"",
        "get",
        "--dial-timeout=y",
        "--limit=x"
    )]
    [InlineData(
        "invalid argument \"z\" for \"-l, --listen\" flag: strconv.ParseBool: parsing \"z\": invalid syntax",
        "elect",
        "--listen=z"
    )]
    [InlineData("flag needs an argument: 'w' in -w", "get", "-w")]
    [InlineData("unknown flag: --write-out:json", "get", "--write-out:json")]
    public async Task FirstMistake_IsToldInPflagsWords(string expected, params string[] words)
    {
        var run = new CtlRun();
        (await run.RunAsync(words)).Should().Be(1);
        run.Errors.Should().Be($"Error: {expected}\n\nError: {expected}\n");
    }

    [Theory]
    [InlineData("gte", "\nDid you mean this?\n\tget\n\n")]
    [InlineData("m", "")]
    public async Task UnknownCommand_IsToldWithTheOneThatWasMeant(string word, string meant)
    {
        var run = new CtlRun();
        (await run.RunAsync(word)).Should().Be(1);
        run.Errors.Should()
            .Be(
                $"Error: unknown command \"{word}\" for \"kvctl\"\n{meant}Run 'kvctl --help' for usage.\nError: unknown command \"{word}\" for \"kvctl\"\n"
            );
    }

    [Theory]
    [InlineData("0", 0)]
    [InlineData("10", 10)]
    [InlineData("0o7", 7)]
    [InlineData("0B11", 3)]
    [InlineData("0x_fF", 255)]
    [InlineData("+1_0", 10)]
    [InlineData("-0x8000000000000000", long.MinValue)]
    public void Integer_InAFormOfGo_HasGosValue(string text, long expected) =>
        new CtlRun().Parse("get", "--limit=" + text).Line.GetValue<long>("--limit").Should().Be(expected);

    [Theory]
    [InlineData("010", 10)]
    [InlineData("08", 8)]
    public void Integer_WithALeadingZero_IsDecimal(string text, long expected) =>
        new CtlRun().Parse("get", "--limit=" + text).Line.GetValue<long>("--limit").Should().Be(expected);

    [Fact]
    public void UnsignedInteger_InAFormOfGo_HasGosValue() =>
        new CtlRun()
            .Parse("snapshot", "restore", "--bump-revision=1_000_000")
            .Line.GetValue<long>("--bump-revision")
            .Should()
            .Be(1_000_000);

    [Fact]
    public void Integer_ThatGoRefuses_IsRefused()
    {
        foreach (var text in new[] { "0x", "0x_", "0b2", "_1", "1_", "1__0", "0_x1", "-_1", "0x-1", "1e3" })
            Invoking(() => new CtlRun().Parse("get", "--limit=" + text))
                .Should()
                .Throw<CtlException>()
                .WithMessage($"*parsing \"{text}\": invalid syntax");
    }
}
