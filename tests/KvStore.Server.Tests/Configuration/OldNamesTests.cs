using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Flags from manifests for etcd 3.5 and 3.6 are accepted, with one log line that names the replacement.
/// </summary>
[Trait("Tier", "e2e")]
public sealed partial class OldNamesTests
{
    [Fact]
    public void ExperimentalFlag_IsTheFlagItBecame()
    {
        var settings = Join(["--experimental-watch-progress-notify-interval=5s"]);
        settings.Get(ServerOptions.WatchProgressNotifyIntervalFlag).Should().Be(TimeSpan.FromSeconds(5));
        settings
            .Warnings.Should()
            .Equal("--experimental-watch-progress-notify-interval is deprecated: use --watch-progress-notify-interval");
    }

    [Fact]
    public void ExperimentalVariable_IsTheFlagItBecame() =>
        Join([], ("ETCD_EXPERIMENTAL_MAX_LEARNERS", "7")).Get(ServerOptions.MaxLearnersFlag).Should().Be(7);

    [Fact]
    public void ExperimentalSwitch_IsTheGateItBecame()
    {
        var settings = Join(["--experimental-initial-corrupt-check"]);
        settings.Gates.IsEnabled("InitialCorruptCheck").Should().BeTrue();
        settings
            .Warnings.Should()
            .Contain(
                "--experimental-initial-corrupt-check is deprecated: use --feature-gates=InitialCorruptCheck=true"
            );
    }

    [Fact]
    public void OldAndNewNameAtOnce_IsRefusedInEtcdsWords()
    {
        Invoking(() => Join(["--experimental-max-learners=1", "--max-learners=1"]))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which.Message.Should()
            .Be(
                "cannot set --experimental-max-learners and --max-learners at the same time, please use --max-learners only"
            );
        Invoking(() => Join(["--experimental-initial-corrupt-check", "--feature-gates=InitialCorruptCheck=false"]))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which.Message.Should()
            .StartWith(
                "cannot specify both flags: --experimental-initial-corrupt-check=true and --feature-gates=InitialCorruptCheck=false at the same time"
            );
    }

    [Theory]
    [InlineData("A=true", "unrecognized feature gate: A")]
    [InlineData("LeaseCheckpoint", "missing bool value for LeaseCheckpoint")]
    [InlineData("LeaseCheckpoint=x", "invalid value of LeaseCheckpoint=x, err: parse error")]
    public void WrongGate_IsRefusedInEtcdsWords(string text, string reason)
    {
        var exception = Invoking(() => Join(["--feature-gates=" + text]))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which;
        exception.Message.Should().Be($"invalid value \"{text}\" for flag -feature-gates: {reason}");
        exception.ExitCode.Should().Be(2);
    }

    [Fact]
    public void AllAlpha_SetsTheAlphaGatesThatAreNotNamed()
    {
        var gates = Join(["--feature-gates=LeaseCheckpoint=false,AllAlpha=true"]).Gates;
        gates.IsEnabled("LeaseCheckpoint").Should().BeFalse();
        gates.IsEnabled("PriorityRequest").Should().BeTrue();
        gates.IsEnabled("FastLeaseKeepAlive").Should().BeTrue();
    }

    [Fact]
    public async Task EveryFlagOfTheInstalledEtcd_IsKnown()
    {
        var names = await NamesOfEtcdAsync();
        names.Count.Should().BeGreaterThan(100, "the help text was read");
        names
            .Where(static name => ServerOptions.Flags.Find(name) is null && !RenamedFlags.Ignored.Contains(name))
            .Should()
            .BeEmpty("ServerOptions declares each flag of etcd");
    }

    /// <summary>
    /// flags.txt is the compatibility table of etcd's flags. The test exempts the flags of the v2 API, because etcd 3.6
    /// removed them.
    /// </summary>
    [Fact]
    public async Task EveryFlagOfTheInstalledEtcd_IsARowOfTheContract()
    {
        var rows = ContractTable
            .Read("flags.txt")
            .Select(static row => row[0])
            .Concat(["discovery", "discovery-proxy", "proxy"]);
        var declared = ServerOptions.Flags.All.Select(static flag => flag.Name);
        (await NamesOfEtcdAsync())
            .Intersect(declared)
            .Except(rows)
            .Should()
            .BeEmpty("tests/KvStore.Architecture.Tests/Compatibility/Tables/flags.txt has a row for each");
    }

    private static async Task<HashSet<string>> NamesOfEtcdAsync()
    {
        var help = await ChildProcess.RunAsync(Checkout.Etcd, ["--help"]);
        return FlagLine()
            .Matches(help.Output + help.Errors)
            .Select(static match => match.Groups[1].Value)
            .ToHashSet(StringComparer.Ordinal);
    }

    private static Settings Join(string[] arguments, params (string Name, string Value)[] environment) =>
        Settings.Join(
            ServerCommandLine.Read(arguments),
            environment.ToDictionary(pair => pair.Name, pair => pair.Value, StringComparer.Ordinal)
        );

    [GeneratedRegex(@"^\s+--([a-z0-9-]+)", RegexOptions.Multiline)]
    private static partial Regex FlagLine();
}
