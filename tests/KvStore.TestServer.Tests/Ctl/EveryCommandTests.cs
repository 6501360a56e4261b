using System.CommandLine;
using KvStore.Ctl;
using KvStore.Testing;

namespace KvStore.TestServer.Tests;

/// <summary>
/// Runs the lines of commands.txt against the test server. On Linux, kvctl is told that it runs on Windows, to test
/// which commands it refuses there. Only `./build.sh soak wine` or a real other system can reveal a missing system
/// call.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class EveryCommandTests : ServerFixture
{
    private static readonly string _tests = Path.Combine(Checkout.Root, "tests");
    private static readonly ILookup<string, Step> _steps = ReadSteps();

    public static TheoryData<string> Sections => [.. _steps.Select(static section => section.Key)];

    private static bool IsWine =>
        OperatingSystem.IsWindows() && Environment.GetEnvironmentVariable("WINEPREFIX") is not null;

    [Fact]
    public void Table_HasEveryCommand()
    {
        var tried = _steps
            .SelectMany(static section => section)
            .Select(static step => CommandLine.Parse(CommandTree.Root, step.Line.Split(' ')).CommandResult.Command);
        Leaves(CommandTree.Root)
            .Except(tried)
            .Select(Usage.PathOf)
            .Should()
            .BeEmpty("a new command needs a line in commands.txt, and `Needs` if it needs Linux");
    }

    [Theory]
    [MemberData(nameof(Sections))]
    public async Task Commands_OnAnotherSystem_WorkOrSayThatTheyCannot(string section)
    {
        Assert.SkipWhen(IsWine && section == "certificates", "wine cannot make ECDSA keys");
        using var folder = new TestFolder();
        await File.WriteAllTextAsync(folder.Combine("key"), "1".PadLeft(64, '0'));
        await File.WriteAllTextAsync(folder.Combine("keys.jsonl"), """{"kvs":[{"key":"eg==","value":"MQ=="}]}""");
        var archive = new Uri(Path.Combine(_tests, "KvStore.Archive.Tests", "Reading", "version-1"));
        string Fill(string text) =>
            text.Replace("{endpoint}", Server.Endpoint, StringComparison.Ordinal)
                .Replace("{folder}", GoText.Of(folder.Path), StringComparison.Ordinal)
                .Replace("{archive}", archive.AbsoluteUri, StringComparison.Ordinal);

        var background = new List<RunningCommand>();
        var wrong = new List<string>();
        foreach (var step in _steps[section])
        {
            var command = new RunningCommand([.. CtlWords.At(Server.Endpoint), .. step.Line.Split(' ').Select(Fill)]);
            if (step.Outcome == "start")
                background.Add(command);
            else if (!await HasOutcomeAsync(command, step.Outcome, Fill(step.Text)))
                wrong.Add($"{step} ended with {await command.Ended} and printed: {command.Printed}");
        }

        foreach (var command in background)
        {
            if (!await EndsByInterruptAsync(command))
                wrong.Add($"a command in the background ended with {await command.Ended}: {command.Printed}");
        }

        string.Join('\n', wrong).Should().BeEmpty();
    }

    /// <summary>
    /// A command that refuses the output format is run again without `-w`, because later commands depend on its effect.
    /// </summary>
    [Theory]
    [InlineData("fields")]
    [InlineData("protobuf")]
    [InlineData("table")]
    public async Task Command_ThatRefusesAFormat_HasProposedNothing(string format)
    {
        string[] sections = ["keys", "leases and locks", "maintenance", "users"];
        var steps = sections
            .SelectMany(static section => _steps[section])
            .Where(static step => step.Outcome == "works" && !step.Line.Contains('{', StringComparison.Ordinal));
        var refusals = 0;
        // Stops before "auth enable", after which the test's client could not read the raft index.
        foreach (var step in steps.TakeWhile(static step => step.Line != "auth enable"))
        {
            List<string> words = [.. CtlWords.At(Server.Endpoint), .. step.Line.Split(' ')];
            var before = (await Client.Maintenance.StatusAsync()).RaftIndex;
            using var command = new RunningCommand([.. words, "-w", format]);
            if (await command.Ended.WaitAsync(Timeouts.Usual) != ExitCode.BadFeature)
                continue;
            refusals++;
            // As in etcd, some reads of users and alarms go through the log.
            if (step.Line.Split(' ') is not [_, "get" or "list" or "health", ..])
                (await Client.Maintenance.StatusAsync()).RaftIndex.Should().Be(before, step.Line);
            using var plain = new RunningCommand(words);
            await plain.Ended.WaitAsync(Timeouts.Usual);
        }

        refusals.Should().BePositive();
    }

    private static async Task<bool> HasOutcomeAsync(RunningCommand command, string outcome, string text)
    {
        using var running = command;
        bool Printed(string part) => command.Printed.Contains(part, StringComparison.Ordinal);
        if (outcome == "until")
        {
            await Until.TrueAsync(() => Printed(text) || command.Ended.IsCompleted, details: () => command.Printed);
            return await EndsByInterruptAsync(command) && Printed(text);
        }

        var code = await command.Ended.WaitAsync(Timeouts.Usual);
        return outcome switch
        {
            "works" => code == ExitCode.Success && Printed(text),
            "fails" => code is not (ExitCode.Success or ExitCode.BadFeature) && Printed(text),
            "linux" => code == ExitCode.BadFeature && Printed("run it on Linux"),
            _ => throw new InvalidDataException($"commands.txt has the unknown outcome {outcome}"),
        };
    }

    private static async Task<bool> EndsByInterruptAsync(RunningCommand command)
    {
        using var running = command;
        var wasRunning = !command.Ended.IsCompleted;
        await command.InterruptAsync();
        return await command.Ended.WaitAsync(Timeouts.Usual) is ExitCode.Success or ExitCode.Interrupted && wasRunning;
    }

    private static IEnumerable<Command> Leaves(Command command) =>
        command.Subcommands.Count == 0 ? [command] : command.Subcommands.SelectMany(Leaves);

    private static ILookup<string, Step> ReadSteps()
    {
        var steps = new List<(string Section, Step Step)>();
        var section = "";
        foreach (var line in File.ReadLines(Path.Combine(_tests, "KvStore.TestServer.Tests", "Ctl", "commands.txt")))
        {
            if (line is ['[', .. var name, ']'])
            {
                section = name;
            }
            else if (line is [not '#', ..])
            {
                var parts = line.Split('|', 3, StringSplitOptions.TrimEntries);
                steps.Add((section, new Step(parts[0], parts[1], parts[2])));
            }
        }

        return steps.ToLookup(static found => found.Section, static found => found.Step);
    }

    private sealed record Step(string Outcome, string Line, string Text);
}
