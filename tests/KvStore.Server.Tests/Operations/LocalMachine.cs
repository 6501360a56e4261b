using System.Globalization;
using System.Text.RegularExpressions;
using KvStore.Platform.Linux;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// A local setup for the manual's command blocks: an administrator's working folder, and one member with TLS. The
/// blocks run in a shell without <c>set -e</c>, and only their paths and ports are adapted.
/// </summary>
internal sealed partial class LocalMachine : IDisposable
{
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(3);

    private readonly TestFolder _folder = new();
    private readonly int _port = ThreeInARow();
    private readonly Dictionary<string, string> _environment = new()
    {
        ["PATH"] = string.Join(
            ':',
            new[] { Checkout.Ctl, Checkout.Server, Checkout.Etcdctl }
                .Select(Path.GetDirectoryName)
                .Append(Environment.GetEnvironmentVariable("PATH"))
        ),
        // kvctl's default timeouts of 2 s to dial and 5 s per command are too short for a busy machine.
        ["KVCTL_DIAL_TIMEOUT"] = "30s",
        ["KVCTL_COMMAND_TIMEOUT"] = "60s",
        // Loading the system's CAs, which these tests do not use, would double their processor time.
        ["SSL_CERT_FILE"] = "/dev/null",
        ["SSL_CERT_DIR"] = "/nonexistent",
    };

    private ServerProcess? _member;

    public string PathOf(string name) => _folder.Combine(name);

    /// <summary>Starts the member with the settings of its file, and further flags.</summary>
    public async Task StartAsync(params string[] flags)
    {
        foreach (var script in new[] { "backup/backup.sh", "move/move.sh" })
            File.CreateSymbolicLink(PathOf(Path.GetFileName(script)), Path.Combine(Checkout.Root, "deploy", script));
        await ShellAsync(
            FormattableString.Invariant(
                $"""
                mkdir cluster
                echo ETCD_DATA_DIR=$PWD/data | tee kvstore.env > cluster/settings.env
                kvctl cluster create member1=127.0.0.1:{_port}
                kvctl member install cluster/member1.member --config-dir .
                """
            )
        );
        _member = new ServerProcess(
            Checkout.Server,
            "member1",
            _port,
            _port + 1,
            flags,
            EnvironmentFile.Read(PathOf("kvstore.env")).Values
        );
        _member.Start();
        await _member.UntilReadyAsync();
    }

    public async Task<string> RunBlockAsync(string name, string variables = "") =>
        OutputOf(name, await PasteAsync($"{variables}\n{OperationsGuide.Block(name)}"));

    /// <summary>Runs a test's own commands, which must succeed, and returns their standard output.</summary>
    public async Task<string> ShellAsync(string commands) => OutputOf(commands, await AttemptAsync(commands));

    public Task<ProcessResult> AttemptAsync(string commands) => RunAsync($"set -euo pipefail\n{commands}");

    /// <summary>
    /// Runs commands as a reader would paste them, without <c>set -e</c>. A member's paths are mapped into the test's
    /// folder.
    /// </summary>
    public Task<ProcessResult> PasteAsync(string commands) => RunAsync(Adapt(commands));

    /// <summary>Stops the member, runs the procedure, and starts the member again.</summary>
    public async Task WhileStoppedAsync(Func<Task> procedure)
    {
        await _member!.TerminateAsync();
        await procedure();
        _member.Start();
        await _member.UntilReadyAsync();
    }

    public void Dispose()
    {
        _member?.Dispose();
        _folder.Dispose();
    }

    private static int ThreeInARow() =>
        Enumerable.Range(0, 100).Select(static _ => FreePorts.Take(3)).First(static ports => ports[2] == ports[0] + 2)[
            0
        ];

    private static string OutputOf(string what, ProcessResult result)
    {
        Assert.True(result.ExitCode == 0, $"{what}\n{result}");
        return result.Output;
    }

    private async Task<ProcessResult> RunAsync(string commands)
    {
        using var child = ChildProcess.Start(
            "bash",
            ["-c", $"[ ! -f cluster/kvctl.env ] || . cluster/kvctl.env\n{commands}"],
            _environment,
            _folder.Path
        );
        child.Input.Close();
        await child.WaitForExitAsync(_limit);
        return new ProcessResult(child.ExitCode, child.Output, child.Errors);
    }

    private string Adapt(string text)
    {
        text = Port()
            .Replace(text, port =>
                (_port + int.Parse(port.ValueSpan, CultureInfo.InvariantCulture) - 2379).ToString(
                    CultureInfo.InvariantCulture
                )
            );
        return Folder()
            .Replace(text, _ => _folder.Path)
            .Replace("member configure", "member configure --config-dir .", StringComparison.Ordinal)
            .Replace("member restore", "member restore --config-dir .", StringComparison.Ordinal);
    }

    [GeneratedRegex(@"(?<=:)(2379|2380|2381)\b")]
    private static partial Regex Port();

    [GeneratedRegex("/(usr/share|var/lib|etc)/kvstore")]
    private static partial Regex Folder();
}
