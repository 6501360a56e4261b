namespace KvStore.Server.Tests;

public sealed class CommandLineTests
{
    [Theory]
    [InlineData("--name=a")]
    [InlineData("-name=a")]
    [InlineData("--name", "a")]
    [InlineData("-name", "a")]
    [InlineData("--name=b", "--name", "a")]
    public void Value_InEveryForm_IsTheLastOneGiven(params string[] arguments) =>
        ServerCommandLine.Read(arguments).Values["name"].Should().Be("a");

    [Theory]
    [InlineData("true", "--client-cert-auth")]
    [InlineData("true", "-client-cert-auth=1")]
    [InlineData("false", "--client-cert-auth=false")]
    public void Bool_WithoutValue_IsTrueAndNeverTakesTheNextWord(string expected, string argument)
    {
        var result = ServerCommandLine.Read([argument, "--name", "x"]);
        FlagValue.TryReadBool(result.Values["client-cert-auth"], out var value).Should().BeTrue();
        value.Should().Be(bool.Parse(expected));
        result.Values["name"].Should().Be("x");
    }

    /// <summary>System.CommandLine, which parses the flags, must not interpret any character of a value.</summary>
    [Theory]
    [InlineData("")]
    [InlineData("@file")]
    [InlineData("--data-dir")]
    [InlineData("--data-dir=x")]
    [InlineData("a=b:c")]
    [InlineData("\"a b\"")]
    [InlineData("-")]
    public void Value_OfAnyCharacters_IsTakenAsItIs(string value)
    {
        foreach (var arguments in new string[][] { ["--name", value], ["-name=" + value] })
            Settings
                .Join(ServerCommandLine.Read(arguments), new Dictionary<string, string>())
                .Get(ServerOptions.NameFlag)
                .Should()
                .Be(value);
    }

    [Theory]
    [InlineData(2, "flag provided but not defined: -no-such", "--no-such=1")]
    [InlineData(2, "flag needs an argument: -name", "--name")]
    [InlineData(2, "bad flag syntax: ---name", "---name")]
    [InlineData(2, "flag provided but not defined: -experimental-name", "--experimental-name=a")]
    [InlineData(2, "invalid boolean value \"maybe\" for -auto-tls: parse error", "--auto-tls=maybe")]
    [InlineData(1, "\"serve\" is not a valid flag", "serve")]
    public void WrongWord_IsOneClearLineWithGosExitCode(int exitCode, string message, params string[] arguments)
    {
        var exception = Invoking(() => ServerCommandLine.Read(arguments))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which;
        exception.Message.Should().Be(message);
        exception.ExitCode.Should().Be(exitCode);
    }

    [Fact]
    public void LegacyFlag_IsSkippedWithItsValue()
    {
        var result = ServerCommandLine.Read(["--retry-interval", "5", "--name=a"]);
        result.Legacy.Should().Equal("retry-interval");
        result.Values["name"].Should().Be("a");
    }

    [Fact]
    public void HelpAndVersion_AreActions()
    {
        ServerCommandLine.Read(["-h"]).Action.Should().Be(CommandLineAction.Help);
        ServerCommandLine.Read(["--version"]).Action.Should().Be(CommandLineAction.Version);
        ServerCommandLine.Read(["--version=false"]).Action.Should().Be(CommandLineAction.Serve);
    }
}
