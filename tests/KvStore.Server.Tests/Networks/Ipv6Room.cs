using System.Globalization;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Machines that have only IPv6, not even 127.0.0.1. Each is a network namespace, and nothing leads out of their bridge. Machine N has the
/// addresses fd00::N and fe80::N%Net0, and the name kvN.test. They share the files. Needs no root.
/// </summary>
internal sealed class Ipv6Room : IDisposable
{
    /// <summary>The administrator's machine. The members' machines are 1 to 4.</summary>
    public const int Admin = 9;

    private const string Setup = """
        set -e
        mount -t tmpfs none /run
        mount --bind hosts /etc/hosts
        ip link add room up type bridge
        echo ::1 localhost > hosts
        for n in 1 2 3 4 9; do
          ip netns add $n
          ip link add to$n up master room type veth peer name Net0 netns $n
          nsenter --net=/run/netns/$n sh -ec "ip link set lo up; ip address del 127.0.0.1/8 dev lo; ip link set Net0 addrgenmode none; ip link set Net0 up
            ip address add fd00::$n/64 dev Net0 nodad; ip address add fe80::$n/64 dev Net0 nodad"
          echo fd00::$n kv$n.test >> hosts
        done
        echo ready
        exec cat
        """;

    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(3);

    private static readonly Dictionary<string, string> Variables = new()
    {
        ["PATH"] = string.Join(':', new[] { Checkout.Ctl, Checkout.Server, Checkout.Etcdctl }.Select(Path.GetDirectoryName).Append(Environment.GetEnvironmentVariable("PATH"))),
        // The defaults of 2 and 5 s are too short for a busy machine.
        ["KVCTL_DIAL_TIMEOUT"] = "30s",
        ["KVCTL_COMMAND_TIMEOUT"] = "60s",
    };

    private readonly TestFolder _folder = new();
    private readonly List<ServerProcess> _started = [];
    private ChildProcess? _hub;

    public string PathOf(string name) => _folder.Combine(name);

    public async Task OpenAsync()
    {
        var probe = await ChildProcess.RunAsync("sh", ["-c", "unshare -rnm sh -c 'ip link set lo up && ip -6 address | grep -q ::1'"]);
        Assert.SkipUnless(probe.ExitCode == 0, $"cannot make a network namespace with IPv6: {probe.Errors}");
        await File.WriteAllTextAsync(PathOf("hosts"), "");
        _hub = ChildProcess.Start("unshare", ["-rnm", "sh", "-c", Setup], folder: _folder.Path);
        using var late = new CancellationTokenSource(Limit);
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
        while (_hub.Output.Length == 0 && !_hub.HasExited)
            await poll.WaitForNextTickAsync(late.Token);
        _hub.Output.Should().Be("ready\n", _hub.Errors);
    }

    /// <summary>Starts a program on a machine. It ends with the room.</summary>
    public ServerProcess Start(int machine, string program, IEnumerable<string> arguments, IReadOnlyDictionary<string, string>? environment = null)
    {
        var started = new ServerProcess("nsenter", $"machine {machine}", 2379, 2380, [.. On(machine), program, .. arguments], environment);
        _started.Add(started);
        started.Start();
        return started;
    }

    /// <summary>Runs commands that must succeed, and returns their standard output.</summary>
    public async Task<string> ShellAsync(int machine, string commands)
    {
        var result = await AttemptAsync(machine, commands);
        Assert.True(result.ExitCode == 0, $"{commands}\n{result}");
        return result.Output;
    }

    public Task<ProcessResult> AttemptAsync(int machine, string commands) => ChildProcess.RunAsync(
        "nsenter", [.. On(machine), "bash", "-c", $"set -euo pipefail\n[ ! -f cluster/kvctl.env ] || . cluster/kvctl.env\n{commands}"], environment: Variables, limit: Limit);

    public void Dispose()
    {
        _started.ForEach(static started => started.Dispose());
        _hub?.Dispose();
        _folder.Dispose();
    }

    private string[] On(int machine) =>
    [
        "--target", _hub!.Id.ToString(CultureInfo.InvariantCulture), "--user", "--mount", "--preserve-credentials",
        "nsenter", $"--net=/run/netns/{machine}", "env", $"--chdir={_folder.Path}",
    ];
}
