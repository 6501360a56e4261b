using System.Text.Json;

namespace KvStore.Ctl.Tests;

/// <summary>Tests the environment variables that set kvctl's flags, and the warnings about unknown variables.</summary>
public sealed class VariablesTests
{
    /// <summary>
    /// This command contacts no server: its empty endpoint list makes it fail after it has read the environment.
    /// </summary>
    private static readonly string[] _anyCommand = ["get", "a", "--endpoints", ""];

    [Fact]
    public async Task UnknownVariables_AreWarnedOf_EachWithALine()
    {
        var run = new CtlRun
        {
            Variables =
            {
                ["ETCDCTL_NOPE"] = "1\"",
                ["KVCTL_NOPE"] = "2",
                ["ETCDCTL_WRITE_OUT"] = "json",
                ["ETCDCTL_API"] = "3",
                ["ETCDCTL_WATCH_KEY"] = "k",
                ["OTHER"] = "x",
            },
        };
        (await run.RunAsync(_anyCommand)).Should().Be(2);
        var lines = run.Errors.Split('\n');
        Warned(lines[0]).Should().Be("ETCDCTL_NOPE=1\"");
        Warned(lines[1]).Should().Be("KVCTL_NOPE=2");
        lines[2..].Should().Equal("Error: etcdclient: no available endpoints", "");
    }

    [Theory]
    [InlineData("version")]
    [InlineData("options")]
    [InlineData("completion", "bash")]
    public async Task CommandWithoutACluster_WarnsOfNothingAndLooksNothingUp(params string[] words)
    {
        var run = new CtlRun { Variables = { ["ETCDCTL_NOPE"] = "1", ["ETCDCTL_DISCOVERY_SRV"] = "example.com" } };
        (await run.RunAsync(words), run.Errors).Should().Be((0, ""));
    }

    [Fact]
    public async Task Debug_ShowsEveryGlobalFlag_WithoutItsSecrets()
    {
        var run = new CtlRun
        {
            Variables =
            {
                ["ETCDCTL_DIAL_TIMEOUT"] = "7s",
                ["KVCTL_DIAL_TIMEOUT"] = "8s",
                ["KVCTL_PASSWORD"] = "secret",
            },
        };
        await run.RunAsync([.. _anyCommand, "--debug"]);
        var lines = run.Errors.Split('\n');
        lines.Should().Contain("KVCTL_DIAL_TIMEOUT=8s");
        lines.Should().Contain("KVCTL_WRITE_OUT=simple");
        lines.Should().Contain("KVCTL_PASSWORD=***");
        run.Errors.Should().NotContain("secret");
    }

    [Theory]
    [InlineData("\"http://a:1\"", "http://a:1")]
    [InlineData("'a:1,b:2'\r", "a:1|b:2")]
    [InlineData("\"a:1\",\"b:2\"", "a:1|b:2")]
    [InlineData("\"\"\r", "127.0.0.1:2379")]
    public void Endpoints_FromAnEnvFile_AreCleaned(string written, string expected) =>
        string.Join('|', Read("ETCDCTL_ENDPOINTS", written, TextWriter.Null).Value(GlobalFlags.Endpoints))
            .Should()
            .Be(expected);

    [Theory]
    [InlineData("KVCTL_WRITE_OUT", "--write-out", "\"json\"\r", "json")]
    [InlineData("KVCTL_CACERT", "--cacert", "voil\u00c3\u00a0\r", "voil\u00c3\u00a0")]
    [InlineData("KVCTL_USER", "--user", "'a:b'\r", "'a:b'\r")]
    [InlineData("KVCTL_PASSWORD", "--password", " \"b\" ", " \"b\" ")]
    public void Text_FromAnEnvFile_IsCleanedUnlessItIsAUserOrAPassword(
        string name,
        string flag,
        string written,
        string expected
    ) => Read(name, written, TextWriter.Null).GetRequiredValue<string>(flag).Should().Be(expected);

    [Fact]
    public void Path_ThatExistsAsWritten_IsNotCleaned()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows drops a space at the end of a file's name");
        using var folder = new Testing.TestFolder();
        File.WriteAllText(folder.Combine("ca "), "");
        Read("KVCTL_CACERT", folder.Combine("ca "), TextWriter.Null)
            .GetRequiredValue<string>("--cacert")
            .Should()
            .Be(folder.Combine("ca "));
    }

    [Theory]
    [InlineData("ETCDCTL_DEBUG", "--debug", "no")]
    [InlineData("ETCDCTL_INSECURE_SKIP_TLS_VERIFY", "--insecure-skip-tls-verify", "yes")]
    [InlineData("ETCDCTL_INSECURE_TRANSPORT", "--insecure-transport", "no")]
    public void InvalidBoolean_IsFalse_WithAWarning(string name, string flag, string written)
    {
        using var errors = new StringWriter();
        Read(name, written, errors).GetValue<bool>(flag).Should().BeFalse();
        JsonElement
            .Parse(errors.ToString())
            .GetProperty("msg")
            .GetString()
            .Should()
            .Be($"invalid value of {name}; using false");
    }

    [Fact]
    public void InvalidDuration_KeepsTheDefault_WithAWarning()
    {
        using var errors = new StringWriter();
        var line = Read("ETCDCTL_COMMAND_TIMEOUT", "7", errors);
        (line.IsGiven(GlobalFlags.CommandTimeoutFlag), GlobalFlags.CommandTimeout(line))
            .Should()
            .Be((false, TimeSpan.FromSeconds(5)));
        errors
            .ToString()
            .Should()
            .ContainAll("invalid value of ETCDCTL_COMMAND_TIMEOUT; using the default", "missing unit");
    }

    [Fact]
    public async Task Options_ListsEveryGlobalFlag()
    {
        var run = new CtlRun();
        (await run.RunAsync("options")).Should().Be(0);
        var lines = run.Output.Split('\n');
        lines[0].Should().Be("The following options can be passed to any command:");
        lines[2..^1].Select(line => line[6..].Split(' ')[0]).Should().Equal(GlobalFlags.All.Select(flag => flag.Name));
        lines
            .Should()
            .Contain(
                "  -d, --discovery-srv string         domain name to query for SRV records describing cluster endpoints"
            );
        lines
            .Should()
            .Contain(
                "      --command-timeout duration     timeout for short running command (excluding dial timeout) (default 5s)"
            );
    }

    private static System.CommandLine.ParseResult Read(string name, string written, TextWriter errors) =>
        Variables.AddTo(
            CommandLine.Parse(CommandTree.Root, ["get", "a"]),
            CommandTree.Root,
            ["get", "a"],
            new Dictionary<string, string> { [name] = written },
            errors
        );

    private static string? Warned(string line)
    {
        var warning = JsonElement.Parse(line);
        (warning.GetProperty("level").GetString(), warning.GetProperty("msg").GetString())
            .Should()
            .Be(("warn", "unrecognized environment variable"));
        return warning.GetProperty("environment-variable").GetString();
    }
}
