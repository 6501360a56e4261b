using System.Diagnostics;
using System.Globalization;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>`kvctl member replace` on a store whose snapshot takes minutes.</summary>
internal static class LargeReplacement
{
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(15);

    /// <summary>
    /// Runs `kvctl member replace`, and returns how long it took. The new member must catch up with exactly one
    /// snapshot.
    /// </summary>
    public static async Task<TimeSpan> ReplaceAsync(
        this ProcessCluster cluster,
        ServerProcess old,
        ServerProcess joiner,
        string peerUrl
    )
    {
        using var channel = cluster.Connect(old);
        var id = (await channel.MembersAsync())
            .Members.Single(member => member.Name == old.Name)
            .ID.ToString("x", CultureInfo.InvariantCulture);
        var clock = Stopwatch.StartNew();
        using var command = cluster.Ctl().Start("member", "replace", id, peerUrl, "--name", joiner.Name);
        await Until.TrueAsync(HasEnded, _timeout, interval: TimeSpan.FromMilliseconds(250), details: () =>
            command.Output + command.Errors
        );

        await command.WaitForExitAsync(_timeout);
        command.ExitCode.Should().Be(0, command.Output + command.Errors);
        joiner.SnapshotsReceived().Should().Be(1, joiner.Process.Errors);
        cluster.Retire(old);
        return clock.Elapsed;

        bool HasEnded()
        {
            if (command.HasExited)
                return true;
            if (joiner.WasStarted)
                joiner.SnapshotsReceived().Should().BeLessThan(2, joiner.Process.Errors);
            else if (command.Output.Contains("ETCD_INITIAL_CLUSTER_STATE", StringComparison.Ordinal))
                joiner.Start();
            return false;
        }
    }

    /// <summary>Counts the snapshots that the member has received since its last start.</summary>
    public static int SnapshotsReceived(this ServerProcess member) =>
        member.Process.Errors.AsSpan().Count("receiving database snapshot");
}
