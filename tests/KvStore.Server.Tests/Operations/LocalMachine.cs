using System.Globalization;
using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// The administrator's folder and one member over TLS, both on this machine. Only the guide's settings.sh is adapted: one member, loopback,
/// free ports, and the scripts of the checkout.
/// </summary>
internal sealed partial class LocalMachine : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(3);

    private readonly TestFolder _folder = new();
    private readonly int[] _ports = [.. FreePorts.Take(3)];
    private readonly Dictionary<string, string> _environment = new()
    {
        ["PATH"] = string.Join(':', Path.GetDirectoryName(Checkout.Ctl), Path.GetDirectoryName(Checkout.Etcdctl), Environment.GetEnvironmentVariable("PATH")),
        // The defaults of 2 and 5 s are too short for a busy machine.
        ["KVCTL_DIAL_TIMEOUT"] = "30s",
        ["KVCTL_COMMAND_TIMEOUT"] = "60s",
        // Loading the system's CAs, which these tests do not use, would double their processor time.
        ["SSL_CERT_FILE"] = "/dev/null",
        ["SSL_CERT_DIR"] = "/nonexistent",
    };

    private ServerProcess? _member;

    public string PathOf(string name) => _folder.Combine(name);

    /// <summary>Starts the member with the settings that the guide gives to members, and further flags.</summary>
    public async Task StartAsync(params string[] flags)
    {
        foreach (var script in new[] { "certs/make-certs.sh", "backup/backup.sh" })
            File.CreateSymbolicLink(PathOf(Path.GetFileName(script)), Path.Combine(Checkout.Root, "deploy", script));
        await File.WriteAllTextAsync(PathOf("settings.sh"), Adapt(OperationsGuide.Block("settings")));
        await RunBlockAsync("certificates");
        await ShellAsync("./make-certs.sh certs member member1 127.0.0.1,localhost");

        var settings = File.ReadLines(Path.Combine(Checkout.Root, "deploy/systemd/kvstore.env")).Where(line => line.StartsWith("ETCD_", StringComparison.Ordinal))
            .Select(line => Adapt(line).Split('=', 2)).ToDictionary(pair => pair[0], pair => pair[1]);
        settings["ETCD_INITIAL_CLUSTER"] = settings["ETCD_INITIAL_CLUSTER"].Split(',')[0];
        _member = new ServerProcess(Checkout.Server, "member1", _ports[0], _ports[1], flags, settings);
        _member.Start();
        await _member.UntilReadyAsync();
    }

    public Task<string> RunBlockAsync(string name, string variables = "") => ShellAsync($"{variables}\n{OperationsGuide.Block(name)}");

    /// <summary>Runs commands that must succeed, and returns their standard output.</summary>
    public async Task<string> ShellAsync(string commands)
    {
        var result = await AttemptAsync(commands);
        Assert.True(result.ExitCode == 0, $"{commands}\n{result}");
        return result.Output;
    }

    public Task<ProcessResult> AttemptAsync(string commands) => RunAsync("-euo", "pipefail", "-c", ". ./settings.sh\n" + commands);

    /// <summary>Runs commands in a shell without options, with this machine's folder for that of a member.</summary>
    public Task<ProcessResult> PasteAsync(string commands) => RunAsync("-c", ". ./settings.sh\n" + Adapt(commands));

    /// <summary>Stops the member for the time of a procedure.</summary>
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

    private async Task<ProcessResult> RunAsync(params string[] arguments)
    {
        using var child = ChildProcess.Start("bash", arguments, _environment, _folder.Path);
        child.Input.Close();
        await child.WaitForExitAsync(Limit);
        return new ProcessResult(child.ExitCode, child.Output, child.Errors);
    }

    private string Adapt(string text)
    {
        // All ports in one pass: a free port may begin with the digits of another port of the guide.
        text = Port().Replace(text, port => _ports[int.Parse(port.Value, CultureInfo.InvariantCulture) - 2379].ToString(CultureInfo.InvariantCulture));
        return Folder().Replace(text, _ => _folder.Path).Replace("10.0.0.", "127.0.0.", StringComparison.Ordinal).Replace("'1 2 3'", "1", StringComparison.Ordinal);
    }

    [GeneratedRegex("2379|2380|2381")]
    private static partial Regex Port();

    [GeneratedRegex("/(usr/share|var/lib|etc)/kvstore")]
    private static partial Regex Folder();
}
