using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>kvctl's help has its own wording, but must name every command and flag that etcdctl's help names.</summary>
[Trait("Tier", "e2e")]
public sealed partial class HelpTests
{
    /// <summary>
    /// The minimum number of commands to be found in etcdctl's help. Without it, the test would pass if it parsed no
    /// commands at all (C18 in failures.md).
    /// </summary>
    private const int CommandsMin = 50;

    [Fact]
    public async Task EveryCommandOfEtcdctl_AndEachOfItsFlags_IsInTheHelp()
    {
        var theirs = CommandsIn((await ChildProcess.RunAsync(Checkout.Etcdctl, ["help"])).Output);
        theirs.Count.Should().BeGreaterThanOrEqualTo(CommandsMin, $"{theirs.Count} commands");
        theirs.Except(CommandsIn(await HelpAsync("help"))).Should().BeEmpty();
        foreach (var command in theirs)
        {
            string[] words = ["help", .. command.Split(' ')];
            var their = (await ChildProcess.RunAsync(Checkout.Etcdctl, words)).Output;
            var our = await HelpAsync(words);
            our.Should().StartWith($"NAME:\n\t{command} - ");
            OptionsIn(their).Should().Contain("--help");
            OptionsIn(their).Except(OptionsIn(our)).Select(flag => $"{command} {flag}").Should().BeEmpty();
        }
    }

    [Theory]
    [InlineData("member add")]
    [InlineData("member")]
    [InlineData("get")]
    [InlineData("")]
    public async Task Help_OfACommand_IsWhatItsFlagShows(string command)
    {
        var words = command.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        (await HelpAsync(["help", .. words])).Should().Be(await HelpAsync([.. words, "--help"]));
    }

    [Fact]
    public async Task Help_OfWhatIsNoCommand_ShowsTheWholeAndSaysSo()
    {
        var run = new CtlRun();
        (await run.RunAsync("help", "nope", "x"), run.Errors).Should().Be((0, "Unknown help topic [`nope` `x`]\n"));
        run.Output.Should().Be(await HelpAsync("help"));
    }

    [Fact]
    public async Task Help_BeginsWithTheEverydayCommands_AndHasEachOnce()
    {
        var commands = CommandsIn(await HelpAsync("--help"));

        commands.Should().StartWith(["put", "get", "del"]).And.OnlyHaveUniqueItems();
        var firstWords = commands.Select(static command => command.Split(' ')[0]).Distinct();
        firstWords.Should().BeEquivalentTo(CommandTree.Root.Subcommands.Select(static command => command.Name));
    }

    [Fact]
    public async Task Help_OnATerminal_FitsTwoScreens()
    {
        var run = new CtlRun();

        await Ctl.Program.RunAsync(
            ["--help"],
            run.Environment with
            {
                PrintsToTerminal = true,
            },
            CancellationToken.None
        );

        run.Output.Split('\n').Should().HaveCountLessThan(60);
        run.Output.Should().ContainAll(CommandTree.Root.Subcommands.Select(static command => $"  {command.Name} "));
    }

    [Fact]
    public async Task Command_ThatEtcdctlLacks_HasAnExampleThatParses()
    {
        var theirs = CommandsIn((await ChildProcess.RunAsync(Checkout.Etcdctl, ["help"])).Output);
        string[] ofLaterEtcdctl = ["completion", "downgrade", "options"];
        var own = CommandsIn(await HelpAsync("help")).Except(theirs).Select(static command => command.Split(' '));
        foreach (var words in own.Where(words => !ofLaterEtcdctl.Contains(words[0])))
        {
            var example = Section(await HelpAsync(["help", .. words]), "EXAMPLE").Trim().Split(' ');
            example.Should().StartWith(["kvctl", .. words]);
            CommandLine.Parse(CommandTree.Root, example[1..]).Errors.Should().BeEmpty();
        }
    }

    /// <summary>An example marks a command as kvctl's own, which changes the form of its errors.</summary>
    [Fact]
    public async Task Command_OfEtcdctl_IsNotOwn()
    {
        var theirs = CommandsIn((await ChildProcess.RunAsync(Checkout.Etcdctl, ["help"])).Output);
        var commands = theirs.Select(static path =>
            CommandLine.Parse(CommandTree.Root, path.Split(' ')).CommandResult.Command
        );

        commands.Cast<TreeCommand>().Where(static command => command.IsOwn).Select(Usage.PathOf).Should().BeEmpty();
    }

    [Fact]
    public async Task VersionFlag_PrintsTheVersion_OnlyInPlaceOfACommand()
    {
        (await HelpAsync("--endpoints=", "--version")).Should().Be(await HelpAsync("version"));
        (await new CtlRun().RunAsync("--endpoints=", "put", "--", "key", "--version")).Should().Be(2);
    }

    private static async Task<string> HelpAsync(params string[] words)
    {
        var run = new CtlRun();
        (await run.RunAsync(words), run.Errors).Should().Be((0, ""));
        return run.Output;
    }

    private static List<string> CommandsIn(string help) => Names(Section(help, "COMMANDS"), CommandName());

    private static List<string> OptionsIn(string help) => Names(Section(help, "OPTIONS"), FlagName());

    private static List<string> Names(string section, Regex name) =>
        [.. name.Matches(section).Select(match => match.Value)];

    /// <summary>Returns the lines of a help section, from its title to the next empty line.</summary>
    private static string Section(string help, string title) =>
        Regex.Match(help, $@"(?s)(?<=\n{title}:\n).*?\n(?=\n)").Value;

    [GeneratedRegex(@"(?m)(?<=^\t)[a-z- ]+(?=\t)")]
    private static partial Regex CommandName();

    [GeneratedRegex(@"(?m)(?<=^ .*)--[a-z-]+(?=\[?=)")]
    private static partial Regex FlagName();
}
