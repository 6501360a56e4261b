using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Readers paste the guide into a shell without <c>set -e</c>. Its blocks must still stop at a failure. Programs are
/// not run; their calls are only recorded.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class PastedGuideTests : IDisposable
{
    private const string Variables = """
        NEW=member4 ADDRESS=10.0.0.4 OLD=member3 NAME=n TARGET=3.6.0 ROOT_PASSWORD=p BACKUP_PASSWORD=p PACKAGE=new.deb BACKUP=/dev/null
        KVCTL_ENDPOINTS=e QUOTA=8GiB
        """;

    /// <summary>
    /// Shell stubs that record each call, and fail call number $FAILING. Read-only commands are not recorded, and get
    /// fixed answers. Every file test succeeds.
    /// </summary>
    private const string StandIns = """
        PATH=/nonexistent
        test() { :; }
        command_not_found_handle() {
          case "$1 $2" in
            'systemctl is-active') return 3 ;;
            'systemctl show' | date* | readlink* | sed* | grep* | 'kvctl get') echo 1; return ;;
          esac
          echo "$*" >> calls
          mapfile made < calls
          [ "${#made[@]}" != "$FAILING" ]
        }
        for script in /usr/share/kvstore/{backup,move}.sh; do eval "$script() { command_not_found_handle $script \"\$@\"; }"; done
        """;

    /// <summary>The blocks that need no test, because they only read, set variables, or write one file.</summary>
    private static readonly string[] _notPasted = ["slow-disk", "peer-name-check", "move-settings", "backup-timer"];

    private readonly TestFolder _folder = new();

    public static TheoryData<string> Blocks =>
        [.. OperationsGuide.Blocks.Select(block => block.Key).Except(_notPasted)];

    [Theory]
    [MemberData(nameof(Blocks))]
    public async Task Block_WhenACommandFails_OrAVariableIsMissing_ChangesNothingMoreAndFails(string name)
    {
        var block = OperationsGuide.Block(name);
        var whole = await PasteAsync(block, Variables, failing: 0);
        whole.ExitCode.Should().Be(0, whole.Errors);
        whole.Calls.Should().NotBeEmpty();
        for (var failing = 1; failing <= whole.Calls.Length; failing++)
        {
            var cut = await PasteAsync(block, Variables, failing);
            cut.Calls.Should().Equal(whole.Calls[..failing]);
            cut.ExitCode.Should().NotBe(0, cut.Calls[^1]);
        }

        var bare = await PasteAsync(block, "unset KVCTL_ENDPOINTS", failing: 0);
        bare.Calls.Should().Equal(whole.Calls[..bare.Calls.Length], "no command may run with an empty variable");
    }

    /// <summary>
    /// systemd shows "activating" both for a member without a majority, and for a member that waits for a restart and
    /// has no process.
    /// </summary>
    [Theory]
    [InlineData("active", 4711, false)]
    [InlineData("activating", 4711, false)]
    [InlineData("deactivating", 4711, false)]
    [InlineData("activating", 0, true)]
    [InlineData("inactive", 0, true)]
    public async Task ClearMachine_MovesTheData_OnlyIfTheMemberHasNoProcess(string state, int process, bool isCleared)
    {
        Directory.CreateDirectory(_folder.Combine("data"));
        var result = await ChildProcess.RunAsync(
            "bash",
            [
                "-c",
                $$"""
                cd '{{_folder.Path}}' || exit
                systemctl() { case $1 in is-active) [ {{state}} = active ] ;; show) echo {{process}} ;; *) echo "$*" ;; esac; }
                {{OperationsGuide.Block("clear-machine").Replace("/var/lib/kvstore/", "", StringComparison.Ordinal)}}
                """,
            ]
        );
        result
            .Should()
            .Be(isCleared ? new ProcessResult(0, "disable --now kvstore\n", "") : new ProcessResult(1, "", ""));
        Path.GetFileName(Directory.GetDirectories(_folder.Path).Single())
            .Should()
            .MatchRegex(isCleared ? @"^removed-\d+$" : "^data$");
    }

    public void Dispose() => _folder.Dispose();

    private async Task<(int ExitCode, string[] Calls, string Errors)> PasteAsync(
        string block,
        string variables,
        int failing
    )
    {
        Directory.CreateDirectory(_folder.Combine("cluster"));
        var result = await ChildProcess.RunAsync(
            "bash",
            [
                "-c",
                $"""
                cd '{_folder.Path}' || exit
                : > calls > cluster/kvctl.env
                {StandIns}
                {variables}
                FAILING={failing}
                {block}
                """,
            ]
        );
        return (result.ExitCode, await File.ReadAllLinesAsync(_folder.Combine("calls")), result.Errors);
    }
}
