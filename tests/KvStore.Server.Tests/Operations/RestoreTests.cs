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
        $"rm -f cluster.restore\n{OperationsGuide.Block("restore-file")}{OperationsGuide.Block("restore")}";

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
        await _machine.RunBlockAsync("restore-file", "BACKUP=backup.db");

        var planned = await _machine.RunBlockAsync("restore-check");

        var ids = planned[planned.IndexOf("as member ", StringComparison.Ordinal)..].TrimEnd();
        await _machine.WhileStoppedAsync(async () => (await _machine.RunBlockAsync("restore")).Should().Contain(ids));
    }

    /// <summary>Operators have copied these commands from the guide of 0.2.2174 into their scripts.</summary>
    [Fact]
    public async Task SnapshotRestore_WithTheVariablesOfTheFolder_ReplacesTheData()
    {
        await _machine.StartAsync();
        await _machine.ShellAsync("kvctl put k saved; kvctl snapshot save backup.db; kvctl put k later");

        await _machine.WhileStoppedAsync(() =>
            _machine.ShellAsync(
                """
                BUMP=$(kvctl snapshot bump backup.db)
                kvctl snapshot restore backup.db --replace --env-file kvstore.env \
                  --initial-cluster "${INITIAL_CLUSTER:?}" --read-replicas "${READ_REPLICAS-}" \
                  --bump-revision "${BUMP:?}" --mark-compacted --initial-cluster-token "restored-$BUMP"
                kvctl member configure --config-dir . ETCD_INITIAL_CLUSTER_STATE=existing
                """
            )
        );

        (await _machine.ShellAsync("kvctl get k")).Should().Be("k\nsaved\n");
    }

    public void Dispose() => _machine.Dispose();
}
