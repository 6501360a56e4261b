using System.Globalization;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Acts as an operator who replaces a member. It starts the new member when `member replace` says so, restarts
/// processes that were killed or exited, and repeats the command until it succeeds.
/// </summary>
internal sealed class Replacement(ProcessCluster cluster, ServerProcess old, ServerProcess joiner) : IDisposable
{
    private const int CommandsMax = 10;

    private readonly TaskCompletionSource _joinerStarted = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// Held while the new member is killed or started, so that only the task that killed the member restarts it.
    /// </summary>
    private readonly SemaphoreSlim _joinerPermit = new(1);

    private ChildProcess? _command;
    private int _commands;

    /// <summary>
    /// Returns when the command has succeeded and the remaining members are ready. The old member has then been
    /// removed, and exits by itself.
    /// </summary>
    public async Task<string> RunAsync(ReplacementVictim victim, PutLoad load, int killedAfterPuts)
    {
        string[] words =
        [
            "member",
            "replace",
            await OldIdAsync(),
            $"https://127.0.0.1:{joiner.PeerPort}",
            "--name",
            joiner.Name,
        ];
        var kill = KillAsync(victim, load, killedAfterPuts);
        var (exitCode, said) = await CommandAsync(words);
        while (exitCode != 0)
        {
            _commands.Should().BeLessThan(CommandsMax, $"the command failed {_commands} times: {said}");
            (exitCode, said) = await CommandAsync(words);
        }

        said.Should().Contain(" is replaced by ");
        var killed = await kill;
        cluster.Retire(old);
        // Wait for all members, because a leader that was killed late may still be starting.
        foreach (var member in cluster.Members)
            await member.UntilReadyAsync();
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{killed} killed after {killedAfterPuts} puts, {_commands} commands"
        );
    }

    public void Dispose() => _joinerPermit.Dispose();

    private async Task<(int ExitCode, string Text)> CommandAsync(string[] words)
    {
        _commands++;
        using var command = cluster.Ctl().Start(words);
        _command = command;
        await Until.TrueAsync(HasEndedAsync, Timeouts.Usual, interval: TimeSpan.FromMilliseconds(20), details: () =>
            DescribeHang(command)
        );
        await command.WaitForExitAsync(Timeouts.Usual);
        _command = null;
        return (command.ExitCode, command.Output + command.Errors);

        async Task<bool> HasEndedAsync()
        {
            if (command.HasExited)
                return true;
            if (!await _joinerPermit.WaitAsync(Timeouts.Usual))
                Assert.Fail(DescribeHang(command));
            if (
                !joiner.WasStarted
                    ? command.Output.Contains("ETCD_INITIAL_CLUSTER_STATE", StringComparison.Ordinal)
                    : joiner.Process.HasExited
            )
            {
                joiner.Start();
                _joinerStarted.TrySetResult();
            }

            _joinerPermit.Release();
            return false;
        }
    }

    private string DescribeHang(ChildProcess command)
    {
        var logs = cluster
            .Members.Where(static member => member.WasStarted)
            .Select(static member => $"{member.Name}:\n{member.Process.Errors}");
        return $"the command waits for ever; it printed:\n{command.Output}{command.Errors}\n{string.Join('\n', logs)}";
    }

    private async Task<string> KillAsync(ReplacementVictim victim, PutLoad load, int afterPuts)
    {
        if (victim == ReplacementVictim.New)
            await _joinerStarted.Task.WaitAsync(Timeouts.Usual);
        await load.UntilAcknowledgedAsync(afterPuts, Timeouts.Usual);
        switch (victim)
        {
            case ReplacementVictim.Command when _command is { } running:
                running.Signal(ChildProcess.SignalKill);
                return "the command";
            case ReplacementVictim.New:
                await _joinerPermit.WaitAsync();
                await RestartAsync(joiner);
                _joinerPermit.Release();
                return "the new one";
            case ReplacementVictim.Old:
                await RestartAsync(old);
                return "the old one";
            case ReplacementVictim.Leader:
                await RestartAsync(await cluster.LeaderAsync());
                return "the leader";
            default:
                return "nobody was left to be";
        }
    }

    private static async Task RestartAsync(ServerProcess member)
    {
        await member.KillAsync();
        member.Start();
    }

    private async Task<string> OldIdAsync()
    {
        using var channel = cluster.Connect(cluster.Members.Where(static member => member.WasStarted));
        var id = (await channel.MembersAsync()).Members.Single(other => other.Name == old.Name).ID;
        return id.ToString("x", CultureInfo.InvariantCulture);
    }
}
