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

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task EveryRestore_OfAnOldOrANewBackup_RaisesTheRevision(bool onKubernetes)
    {
        await _machine.StartAsync();
        await _machine.ShellAsync("kvctl snapshot save old.db");
        var seen = 0L;
        foreach (var backup in new[] { "old.db", "new.db", "old.db" })
        {
            await _machine.WhileStoppedAsync(async () =>
            {
                // Both name the old data by the second, and take longer than that on real machines.
                await _machine.ShellAsync("while [ -e data-before-$(date -u +%Y%m%dT%H%M%SZ) ]; do sleep 0.05; done");
                var result = await _machine.PasteAsync($"BACKUP={backup}\n{(onKubernetes ? Kubernetes : Guide)}");
                result.ExitCode.Should().Be(0, result.ToString());
            });
            // The new backup has no write after the raised revision.
            var revision = long.Parse(await _machine.ShellAsync("kvctl snapshot save new.db >&2; revision"), CultureInfo.InvariantCulture);
            revision.Should().BeGreaterThan(seen, backup);
            seen = revision;
        }
    }

    [Fact]
    public async Task Start_SyncsTheNameOfTheDataDirectory_WhichARestoreHasMoved()
    {
        await _machine.StartAsync();
        using var events = new DirectoryEvents(_machine.PathOf(""));
        await _machine.WhileStoppedAsync(() => Task.FromResult(events.Take()));
        events.Take().Should().Contain("open .");
    }

    public void Dispose() => _machine.Dispose();

    private static string Functions(string script) => script[..script.IndexOf("\n[[ \"$#:", StringComparison.Ordinal)];
}
