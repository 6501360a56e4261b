using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Tests which files the backup scripts of the Linux package and the Helm chart leave when they fail to verify a new
/// snapshot.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class BackupScriptTests(OneMember member) : IDisposable
{
    private const string OfPackage = "deploy/backup/backup.sh";
    private const string OfChart = "deploy/helm/kvstore/files/backup.sh";

    private readonly TestFolder _folder = new();
    private int _runs;

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData(OfPackage)]
    [InlineData(OfChart)]
    public async Task Check_ThatCannotRun_LeavesTheSnapshot_UntilABackupReplacesIt(string script)
    {
        (await RunAsync(script, check: "true")).Should().Be(0);
        Files().Should().Equal("1.db");

        (await RunAsync(script, check: "echo 'Error: not enough memory' >&2; exit 1")).Should().Be(1);
        Files().Should().Equal("1.db", "2.unverified");
        (await RunAsync(script, check: "kill -KILL $$")).Should().Be(1);
        (await RunAsync(script, check: "exit 134")).Should().Be(1);
        Files().Should().Equal("1.db", "3.unverified", "4.unverified");

        (await RunAsync(script, check: "true")).Should().Be(0);
        Files().Should().Equal("5.db");
    }

    [Fact]
    public async Task Warning_OfASuccessfulCheck_StaysOutOfTheLineThatThePackagesScriptPrints()
    {
        var result = await ResultAsync(OfPackage, check: "echo 'unrecognized variable' >&2; echo '{}'");

        result.Output.Should().MatchRegex(@"^backups/kvstore-\S+\.db from member: \{\}\n$");
        result.Errors.Should().Be("unrecognized variable\n");
        Files().Should().Equal("1.db");
    }

    /// <summary>
    /// The backup scripts recognize a damaged snapshot by kvctl's error messages, so this test uses the real messages.
    /// </summary>
    [Fact]
    public async Task Check_ThatFindsDamage_DeletesTheSnapshot()
    {
        var path = _folder.Combine("saved.db");
        (await new CtlRun().RunAtAsync(member.Endpoint, "snapshot", "save", path)).Should().Be(0);
        var sound = await File.ReadAllBytesAsync(path);
        byte[][] damaged =
        [
            [.. sound[..^1], (byte)~sound[^1]],
            sound[..^5000],
            new byte[sound.Length],
        ];

        foreach (var bytes in damaged)
        {
            await File.WriteAllBytesAsync(path, bytes);
            var status = new CtlRun();
            (await status.RunAsync("snapshot", "status", path, "--verify")).Should().NotBe(0);
            await File.WriteAllTextAsync(_folder.Combine("error"), status.Errors);
            foreach (var script in new[] { OfPackage, OfChart })
            {
                (await RunAsync(script, check: $"cat '{_folder.Combine("error")}' >&2; exit 1")).Should().Be(1);
                Files().Should().BeEmpty(status.Errors);
            }
        }
    }

    private async Task<int> RunAsync(string script, string check) => (await ResultAsync(script, check)).ExitCode;

    /// <summary>
    /// Runs a script that keeps one backup, with a fake kvctl whose `snapshot status` runs the shell command `check`.
    /// The fake snapshot has the run's number as its content, and as its modification time in seconds.
    /// </summary>
    private async Task<ProcessResult> ResultAsync(string script, string check)
    {
        _runs++;
        await File.WriteAllTextAsync(
            _folder.Combine("kvctl"),
            $"""
            #!/bin/sh
            case "$1 $2" in
              "snapshot save") printf {_runs} > "$3"; touch -d @{_runs} "$3" ;;
              "snapshot status") {check} ;;
            esac

            """
        );
        var text = await File.ReadAllTextAsync(Path.Combine(Checkout.Root, script));
        await File.WriteAllTextAsync(
            _folder.Combine("backup.sh"),
            text.Replace("\"/backups/", "\"./", StringComparison.Ordinal)
        );
        var shell = script == OfChart ? "sh" : "bash";
        var line =
            $"cd '{_folder.Path}' && chmod +x kvctl && PATH=$PWD:$PATH POD=pod{_runs} KVCTL_ENDPOINTS=member {shell} backup.sh backups 1";
        return await ChildProcess.RunAsync("sh", ["-c", line]);
    }

    /// <summary>For each file in the backup folder: the number of the run that made it, and its suffix.</summary>
    private List<string> Files() =>
        [
            .. Directory
                .GetFiles(_folder.Combine("backups"))
                .Select(static file => File.ReadAllText(file) + Path.GetExtension(file))
                .Order(StringComparer.Ordinal),
        ];
}
