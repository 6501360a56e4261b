using System.Globalization;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// An application on one machine, which uses the members of its site: it writes, watches its writes, renews a lease and
/// holds a lock.
/// </summary>
internal sealed class SiteClient
{
    private readonly SiteRoom _room;
    private readonly int _machine;
    private readonly string _prefix;
    private readonly string _use;
    private readonly ChildProcess _writer;
    private readonly ChildProcess _watcher;
    private readonly ChildProcess[] _holders;

    /// <summary>Starts the application. Its lease and its lock end after ten seconds without a renewal.</summary>
    public SiteClient(SiteRoom room, int machine, string endpoints, string name)
    {
        (_room, _machine, _prefix, _use) = (room, machine, $"/{name}/", $"export KVCTL_ENDPOINTS={endpoints}\n");
        _watcher = room.Keep(machine, _use + $"exec kvctl watch --prefix {_prefix}w/ --rev 1");
        _holders =
        [
            room.Keep(
                machine,
                _use
                    + $"lease=$(kvctl lease grant 10 | cut -d' ' -f2); kvctl put {_prefix}leased '' --lease $lease; exec kvctl lease keep-alive $lease"
            ),
            room.Keep(machine, _use + $"exec kvctl lock --ttl 10 {_prefix}lock"),
        ];
        _writer = room.Keep(
            machine,
            _use
                + $$"""
                while [ ! -e stop{{name}} ]; do
                  ! kvctl --command-timeout 0.5s put {{_prefix}}w/$((++n)) '' &> /dev/null || echo "$EPOCHREALTIME {{_prefix}}w/$n"
                  sleep 0.1
                done
                """
        );
    }

    private string[][] Acknowledged =>
        [.. _writer.Output.Split('\n').SkipLast(1).Select(static line => line.Split(' '))];

    /// <summary>Waits until the application has its lease and its lock, and has made ten more writes.</summary>
    public async Task UntilWritingAsync()
    {
        var wanted = Acknowledged.Length + 10;
        await Until.TrueAsync(
            () => Acknowledged.Length >= wanted && _holders.All(static holder => holder.Output.Length != 0),
            TimeSpan.FromMinutes(2),
            interval: TimeSpan.FromMilliseconds(100)
        );
    }

    /// <summary>
    /// Stops the writer, checks that nothing was lost, and returns the longest time between two acknowledged writes.
    /// </summary>
    public async Task<TimeSpan> FinishAsync()
    {
        await _room.ShellAsync(_machine, $"touch stop{_prefix.Trim('/')}");
        await _writer.WaitForExitAsync(TimeSpan.FromMinutes(1));
        var keys = Acknowledged.Select(static line => line[1]).ToList();
        var stored = (await _room.ShellAsync(_machine, _use + $"kvctl get --prefix --keys-only {_prefix}")).Split('\n');
        stored.Should().Contain([.. keys, _prefix + "leased", _holders[1].Output.Trim()]);
        _holders.Should().NotContain(static holder => holder.HasExited);
        await Until.TrueAsync(
            () => _watcher.Output.Contains(keys[^1] + "\n", StringComparison.Ordinal),
            TimeSpan.FromMinutes(1),
            interval: TimeSpan.FromMilliseconds(100)
        );
        _watcher.Output.Split('\n').Where(keys.Contains).Should().Equal(keys);
        var times = Acknowledged
            .Select(static line => double.Parse(line[0].Replace(',', '.'), CultureInfo.InvariantCulture))
            .ToList();
        return TimeSpan.FromSeconds(times.Zip(times.Skip(1), static (before, after) => after - before).Max());
    }
}
