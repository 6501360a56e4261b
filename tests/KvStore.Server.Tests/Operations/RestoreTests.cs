using System.Globalization;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests two restore procedures on real data in one folder: the commands of the operator's guide, and the Kubernetes
/// script members.sh with a stub for kubectl.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class RestoreTests : IDisposable
{
    private static readonly string _guide =
        $"cp $BACKUP backup.db\n{OperationsGuide.Block("restore-bump")}{OperationsGuide.Block("restore")}";

    private static readonly string _kubernetes = MembersScriptTests.OnePod + "restore $BACKUP";

    private readonly LocalMachine _machine = new();

    [Fact]
    public async Task EveryRestore_OfAnOldOrANewBackup_RaisesTheRevision_AndItsDirectoryIsSynced()
    {
        await _machine.StartAsync();
        await _machine.ShellAsync("kvctl snapshot save old.db");
        using var events = new DirectoryEvents(_machine.PathOf(""));
        var seen = 0L;
        foreach (var (restore, backup) in new[] { (_guide, "old.db"), (_kubernetes, "new.db"), (_guide, "old.db") })
        {
            // Take new.db right after the previous restore, so that the backup has a bumped revision with no write
            // after it.
            if (backup == "new.db")
                await _machine.ShellAsync("kvctl snapshot save new.db");
            await _machine.WhileStoppedAsync(async () =>
            {
                var result = await _machine.PasteAsync($"BACKUP={backup}\n{restore}");
                result.ExitCode.Should().Be(0, result.ToString());
                events.Take();
            });
            events.Take().Should().Contain("open .", "a starting member syncs the name of its data directory");
            var revision = long.Parse(
                await _machine.ShellAsync("kvctl get k -w fields | sed -n 's/^\"Revision\" : //p'"),
                CultureInfo.InvariantCulture
            );
            revision.Should().BeGreaterThan(seen, backup);
            seen = revision;
        }
    }

    [Fact]
    public async Task Check_PrintsTheIdsThatTheRestoreGives()
    {
        await _machine.StartAsync();
        await _machine.ShellAsync("kvctl snapshot save backup.db");
        var line = await _machine.RunBlockAsync("restore-bump", "BACKUP=backup.db");

        var planned = await _machine.RunBlockAsync("restore-check", line);

        var ids = planned[planned.IndexOf("as member ", StringComparison.Ordinal)..].TrimEnd();
        await _machine.WhileStoppedAsync(async () =>
            (await _machine.RunBlockAsync("restore", line)).Should().Contain(ids)
        );
    }

    [Fact]
    public async Task Check_OfAnotherValidBackup_Fails()
    {
        await _machine.StartAsync();
        await _machine.ShellAsync("kvctl snapshot save old.db; kvctl put k v; kvctl snapshot save new.db");
        var line = await _machine.RunBlockAsync("restore-bump", "BACKUP=new.db");

        var other = await _machine.PasteAsync($"cp old.db backup.db\n{line}{OperationsGuide.Block("restore-check")}");
        (other.ExitCode, other.Output).Should().Be((1, "backup.db: FAILED\n"));
        var same = await _machine.PasteAsync($"cp new.db backup.db\n{line}{OperationsGuide.Block("restore-check")}");
        same.ExitCode.Should().Be(0, same.ToString());
    }

    public void Dispose() => _machine.Dispose();
}
