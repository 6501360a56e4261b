using System.Globalization;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>The restore of the guide and that of members.sh, with real data in one folder. The tools that reach other machines are stand-ins.</summary>
public sealed class RestoreTests : IDisposable
{
    private static readonly string Guide = """
        install() { :; }; chown() { :; }; systemctl() { echo "systemctl $*"; }
        on() (eval "$2"); send() { cp "$2" "$3"; }; start() { echo started; }

        """ + OperationsGuide.Block("restore");

    /// <summary>The functions of the script, for one pod.</summary>
    private static readonly string Kubernetes = Functions(File.ReadAllText(Path.Combine(Checkout.Root, "deploy/kubernetes/members.sh"))) + """
        kubectl() { case "$1 $2" in 'exec -i') "${@:5}" ;; exec*) "${@:4}" ;; esac; }
        open_volume() { :; }; wait_until_voting() { :; }
        namespace=test size=1
        restore "$BACKUP"
        """;

    private readonly LocalMachine _machine = new();

    [Fact]
    public async Task DamagedBackup_InAShellWithoutOptions_StopsAndMovesNothing()
    {
        await _machine.StartAsync();
        // One file is cut off. The other has a valid structure, so only the restore itself finds its wrong hash.
        await _machine.ShellAsync("kvctl snapshot save good.db; head -c 5000 good.db > cut.db; { head -c -32 good.db; printf %32s; } > changed.db");
        foreach (var backup in new[] { "cut.db", "changed.db" })
        {
            var result = await _machine.PasteAsync($"BACKUP={backup}\n{Guide}");
            (result.ExitCode, result.Output).Should().Be((1, $"restoring {backup}\n"));
            Directory.GetDirectories(_machine.PathOf(""), "data*").Select(Path.GetFileName).Should().Equal("data");
        }
    }

    [Fact]
    public async Task EveryRestore_OfAnOldOrANewBackup_RaisesTheRevision_AndItsDirectoryIsSynced()
    {
        await _machine.StartAsync();
        await _machine.ShellAsync("kvctl snapshot save old.db");
        using var events = new DirectoryEvents(_machine.PathOf(""));
        var seen = 0L;
        foreach (var (restore, backup) in new[] { (Guide, "old.db"), (Kubernetes, "new.db"), (Guide, "old.db") })
        {
            // The new backup has no write after the raised revision.
            if (backup == "new.db")
                await _machine.ShellAsync("kvctl snapshot save new.db");
            await _machine.WhileStoppedAsync(async () =>
            {
                // Both name the old data by the second, and take longer than that on real machines.
                await _machine.ShellAsync("while [ -e data-before-$(date -u +%Y%m%dT%H%M%SZ) ]; do sleep 0.05; done");
                var result = await _machine.PasteAsync($"BACKUP={backup}\n{restore}");
                result.ExitCode.Should().Be(0, result.ToString());
                events.Take();
            });
            events.Take().Should().Contain("open .", "a starting member syncs the name of its data directory");
            var revision = long.Parse(await _machine.ShellAsync("revision"), CultureInfo.InvariantCulture);
            revision.Should().BeGreaterThan(seen, backup);
            seen = revision;
        }
    }

    public void Dispose() => _machine.Dispose();

    private static string Functions(string script) => script[..script.IndexOf("\n[[ \"$#:", StringComparison.Ordinal)];
}
