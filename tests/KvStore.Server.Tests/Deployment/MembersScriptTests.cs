using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests the functions of deploy/kubernetes/members.sh that work on the pods' volumes, with a stub for kubectl.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class MembersScriptTests : IDisposable
{
    /// <summary>
    /// Shell code with the functions of members.sh, and stubs that run a single pod's commands in a local folder.
    /// </summary>
    internal static readonly string OnePod =
        Functions(File.ReadAllText(Path.Combine(Checkout.Root, "deploy/kubernetes/members.sh")))
        + """

            kubectl() { case "$1 $2" in 'exec -i') command "${@:5}" ;; exec*) command "${@:4}" ;; esac; }
            open_volume() { :; }; wait_until_voting() { :; }
            namespace=test size=1

            """;

    /// <summary>
    /// Shell stubs that print what a dry run of `kvctl member recover` reports for volumes in various states. The stub
    /// `has` takes a cluster ID, term, index and revision.
    /// </summary>
    private const string Reports = """
        has() { printf 'member:        m (1) of cluster %s, at url\nlast entry:    term %s, index %s\nrevision:      %s\n' "$@"; }
        empty() { echo "Error: there is no member's data in data"; return 1; }
        damaged() { echo 'Error: the log is damaged'; return 1; }
        corrupt() { has a 2 9 9; echo 'warning: the alarm CORRUPT names this member, so its data may be wrong'; }
        fenced() { has a 5 20 20; echo 'warning: this data was refused: it is an older copy'; }
        branched() { has a 2 9 5; echo 'warning: this data was refused: it may have writes that no other member has'; }
        recovered() { has a 1 1 1000; echo 'unchanged: data is already a new cluster of one'; }
        emptied() { has a 5 90 90; echo 'warning: this data has never had another member'; }
        lossy() { has a 2 9 9; echo "lost key:      \"no member's data\""; echo 'warning: the recovered data will lack these keys'; }
        recover_volume() { ${volumes[$1]}; }

        """;

    private readonly LocalMachine _machine = new();

    [Theory]
    [InlineData("empty empty 'has a 2 9 5'", "chose 2")]
    [InlineData("'has a 2 9 5' 'has a 2 10 5' empty", "chose 1")]
    [InlineData("'has a 9 20 5' 'has a 10 19 5' empty", "chose 1")]
    [InlineData("'has a 2 9 5' recovered empty", "chose 1")]
    [InlineData("'has a 9 90 50' 'has a 2 9 1000' empty", "kvstore-1 may have writes that kvstore-0 lacks")]
    [InlineData("'has a 9 90 50' 'has a 63072000001 9 1000' empty", "kvstore-0 may have writes that kvstore-1 lacks")]
    [InlineData("'has a 63072000001 9 1000' 'has a 63072000002 10 1000' empty", "chose 1")]
    [InlineData("'has a 9 90 50' 'has b 2 9 5' empty", "kvstore-1 may have writes that kvstore-0 lacks")]
    [InlineData("'has a 2 9 5' damaged empty", "members.sh recover POD")]
    [InlineData("damaged empty empty", "members.sh recover POD")]
    [InlineData("'has a 2 8 8' corrupt empty", "members.sh recover POD")]
    [InlineData("fenced fenced 'has a 4 10 10'", "kvstore-2 may have writes that it lacks")]
    [InlineData("fenced 'has a 5 30 30' empty", "chose 1")]
    [InlineData("branched 'has a 5 30 30' empty", "kvstore-0 may have writes that the others lack")]
    [InlineData("'has a 4 10 10' fenced 'has a 5 30 30'", "kvstore-0 may have writes that it lacks")]
    [InlineData("fenced fenced 'has a 5 30 30'", "chose 2")]
    [InlineData("fenced empty empty", "chose 0")]
    [InlineData("emptied 'has a 2 9 5' empty", "kvstore-0 may have started on an empty volume")]
    [InlineData("lossy 'has a 2 8 8' empty", "the data of kvstore-0 is damaged")]
    [InlineData("empty empty empty", "restore a snapshot")]
    public async Task Recover_ChoosesTheNewestData_OrLeavesTheChoiceToTheOperator(string volumes, string expected)
    {
        var result = await _machine.PasteAsync(
            $"{OnePod}{Reports}size=3 volumes=({volumes}); choose_survivor 0 1 2; say chose $survivor"
        );
        result.Errors.Should().Contain(expected);
    }

    [Fact]
    public async Task Recover_UnderstandsTheReportsOfKvctl()
    {
        const string Choose = "choose_survivor 0; say chose $survivor";
        (await _machine.PasteAsync(OnePod + Choose)).Errors.Should().Contain("no volume has a member's data");
        await _machine.StartAsync();
        await _machine.WhileStoppedAsync(async () =>
            (await _machine.PasteAsync(OnePod + Choose)).Errors.Should().Contain("chose 0")
        );
    }

    [Fact]
    public async Task Restore_KeepsTheChangesThatWaitForTheArchive()
    {
        var archive = Directory.CreateDirectory(_machine.PathOf("archive")).FullName;
        var log = $"kvctl archive log file://{archive}";
        await _machine.StartAsync($"--archive-url=file://{archive}");
        await _machine.ShellAsync($"until kvctl put early 1 && {log} | grep early; do sleep 1; done");
        await _machine.ShellAsync("kvctl snapshot save backup.db");
        await _machine.WhileStoppedAsync(() => _machine.ShellAsync("mv archive unmounted; touch archive"));
        await _machine.ShellAsync("kvctl put late 1");

        await _machine.WhileStoppedAsync(async () =>
        {
            await RestoreAsync();
            Directory.GetDirectories(_machine.PathOf("data/member"), "archive-inherited-*").Should().NotBeEmpty();
        });
    }

    [Fact]
    public async Task Restore_OverDataThatHasLostItsLog_SetsThatDataAside()
    {
        await _machine.StartAsync();
        await _machine.ShellAsync("kvctl put key saved; kvctl snapshot save backup.db");
        await _machine.WhileStoppedAsync(async () =>
        {
            Directory.Delete(_machine.PathOf("data/member/wal"), recursive: true);
            await RestoreAsync();
        });
        (await _machine.ShellAsync("kvctl get key; ls data-before-*")).Should().ContainAll("saved", "member");
    }

    public void Dispose() => _machine.Dispose();

    private async Task RestoreAsync()
    {
        var result = await _machine.PasteAsync(OnePod + "restore backup.db");
        result.ExitCode.Should().Be(0, result.ToString());
    }

    private static string Functions(string script) => script[..script.IndexOf("\n[[ \"$#:", StringComparison.Ordinal)];
}
